// Keeps the moment in the address bar and in every link, and disables links to other addresses: they can be from the log.

/**
 * @param {string | URL} address
 * @param {string} at
 * @returns {URL}
 */
const atMoment = (address, at) => {
  const url = new URL(address, location.href);
  // Nomad's own parameters keep their spelling.
  const kept = url.search.slice(1).split('&').filter((pair) => pair && !/^(at|token)=/.test(pair));
  url.search = [...kept, ...(at ? [`at=${encodeURIComponent(at)}`] : [])].join('&');
  return url;
};

/**
 * @param {string | URL} address
 * @returns {boolean}
 */
const isOwn = (address) => {
  try {
    return new URL(address, location.href).origin === location.origin;
  } catch {
    return false;
  }
};

/** @param {Element} link */
const adjustLink = (link) => {
  const address = link.getAttribute('href');
  if (address === null) return;
  if (!isOwn(address)) {
    link.removeAttribute('href');
    link.setAttribute('title', `raftscope does not open other addresses: ${address}`);
  } else if (address.startsWith('/ui/')) {
    const { pathname, search, hash } = atMoment(address, moment);
    if (address !== pathname + search + hash) link.setAttribute('href', pathname + search + hash);
  }
};

/** @param {ParentNode} root */
const adjustLinks = (root) => root.querySelectorAll('a, area').forEach(adjustLink);

/** @param {string} at The page's own moment, perhaps in another form. */
const showMomentInUrls = (at) => {
  moment = at;
  history.replaceState(history.state, '', location.href);
  adjustLinks(document);
};

for (const name of ['pushState', 'replaceState']) {
  const native = history[name].bind(history);
  history[name] = (state, title, address) => {
    native(state, title, atMoment(address ?? location.href, moment));
    notePage();
  };
}
addEventListener('popstate', notePage);

const nativeOpen = window.open.bind(window);
window.open = (address = '', ...rest) => (isOwn(address) ? nativeOpen(atMoment(address, moment), ...rest) : null);

new MutationObserver((changes) => {
  for (const change of changes) {
    for (const node of change.type === 'attributes' ? [change.target] : change.addedNodes) {
      if (!(node instanceof Element)) continue;
      if (node.matches('a, area')) adjustLink(node);
      adjustLinks(node);
    }
  }
}).observe(document.body, { subtree: true, childList: true, attributeFilter: ['href'] });

showMomentInUrls(moment);

