// The time bar's place in the page, and its notices: why an answer is missing or incomplete.

const host = document.getElementById('raftscope');
const bar = host.attachShadow({ mode: 'open' });
bar.append(host.querySelector('template').content);

/** @type {(id: string) => HTMLElement} */
const part = (id) => bar.getElementById(id);

/**
 * @param {string} tag
 * @param {object} properties
 * @param {...(Node | string)} children
 * @returns {HTMLElement}
 */
const element = (tag, properties, ...children) => {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children);
  return made;
};

/** @type {(text: string) => string} */
const sentence = (text) => `${text.replace(/^\w(?=\w* )/, (first) => first.toUpperCase())}.`;

/**
 * @param {(name: string) => string | null} header Reads a header of a response that refuses a request.
 * @returns {string}
 */
// biome-ignore lint/correctness/noUnusedVariables: requests.js calls it.
const refusalReason = (header) => decodeURIComponent(header('X-Raftscope-Reason') ?? 'the request failed');

/** @type {Set<string>} The notices since the last click or key. They may be about the page that it leads to. */
const recentNotices = new Set();
for (const type of ['click', 'keydown', 'popstate']) addEventListener(type, () => recentNotices.clear(), true);

/**
 * @param {string} reason
 * @param {string} [list] The ID of the list that shows it.
 */
const showNotice = (reason, list = 'notices') => {
  const text = sentence(reason);
  recentNotices.add(text);
  if (![...part(list).children].some((notice) => notice.textContent === text)) part(list).append(element('li', {}, text));
};

const dropOldNotices = () => {
  for (const notice of [...part('notices').children]) {
    if (!recentNotices.has(notice.textContent)) notice.remove();
  }
};

/** Every page asks for the servers, but only their own pages need to say what is unknown about them. */
// biome-ignore lint/correctness/noUnusedVariables: links.js calls it.
const notePage = () => {
  const { dataset } = document.documentElement;
  if (dataset.raftscopePage !== location.pathname) dropOldNotices();
  dataset.raftscopePage = location.pathname;
  part('server-notices').hidden = !location.pathname.startsWith('/ui/servers');
};

/**
 * @param {string} path Of the request.
 * @param {string} reason
 */
// biome-ignore lint/correctness/noUnusedVariables: requests.js calls it.
const noteReason = (path, reason) => {
  if (path === '/v1/status/leader') document.documentElement.dataset.raftscopeLeader = 'unknown';
  showNotice(reason, ['/v1/agent/members', '/v1/status/leader'].includes(path) ? 'server-notices' : 'notices');
};

/** Nomad's error page says only that something went wrong. The notices say why. */
const explainErrorPage = () => {
  const message = document.querySelector('.error-message');
  if (!message || message.querySelector('#raftscope-reason') || !part('notices').hasChildNodes()) return;
  const reasons = [...part('notices').children].map((notice) => element('p', {}, notice.textContent));
  const back = element('button', { className: 'button', onclick: () => history.back() }, 'Back to the previous page');
  message.append(element('div', { id: 'raftscope-reason' }, ...reasons, back));
};
new MutationObserver(explainErrorPage).observe(document.body, { subtree: true, childList: true });

