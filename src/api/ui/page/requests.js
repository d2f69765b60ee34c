// Gives each request of Nomad's UI the token and the page's moment. This runs before the UI's own scripts.

const TOKEN_KEY = 'raftscopeToken';
const parameters = new URLSearchParams(location.search);
if (parameters.has('token')) localStorage.setItem(TOKEN_KEY, parameters.get('token'));

/** As in the URL: an index or a time. Empty for the moment that raftscope started with. */
// biome-ignore lint/style/useConst: links.js sets it.
let moment = parameters.get('at') ?? '';

/** @type {Map<string, number>} The index of the last answer for each path. */
const answeredIndexes = new Map();

/**
 * @param {string} at
 * @returns {[string, string][]}
 */
const headersFor = (at) => [
  ['Authorization', `Bearer ${localStorage.getItem(TOKEN_KEY)}`],
  ['X-Raftscope-At', encodeURIComponent(at)],
];

/**
 * The UI asks a node directly for its logs and files. Such a request goes to raftscope instead.
 * @param {string | URL} address
 * @returns {URL}
 */
const ownUrl = (address) => {
  const { pathname, search } = new URL(address, location.href);
  return new URL(location.origin + pathname + search);
};

/**
 * The past does not change, so a query that waits for a change is never sent. It would only take one of the six
 * connections that all tabs share.
 * @param {URL} url
 * @returns {boolean}
 */
const waitsForChange = (url) => Number(url.searchParams.get('index')) >= answeredIndexes.get(url.pathname);

/** @type {(url: URL) => boolean} */
const isStatistic = (url) => /^\/v1\/client\/(.*\/)?stats$/.test(url.pathname);

/**
 * Passes on to the time bar why an answer is missing or incomplete.
 * @param {URL} url
 * @param {number} status
 * @param {(name: string) => string | null} header
 */
const noteAnswer = (url, status, header) => {
  if (status === 200) answeredIndexes.set(url.pathname, Number(header('X-Nomad-Index')));
  const [, kind, id] = decodeURIComponent(url.pathname).match(/^\/v1\/(job|allocation|node)\/(.+)$/) ?? [];
  // Only for the page's own object: related ones are often gone.
  if (status === 404 && id && decodeURIComponent(location.pathname).split(/\/ui\/\w+\//)[1]?.startsWith(id)) {
    showNotice(`the ${kind} ${id} does not exist at this moment`);
  }
  // page.css gives the reason in the place of each statistic.
  if (isStatistic(url)) return;
  const reason = status >= 400 && status !== 404 ? refusalReason(header) : header('X-Raftscope-Caveat');
  if (reason) noteReason(url.pathname, reason);
};

const nativeFetch = window.fetch.bind(window);

/** How many requests await their answers, and when the last answer came. */
const traffic = { open: 0, lastAnswer: 0 };

/**
 * @template T
 * @param {Promise<T>} answer
 * @returns {Promise<T>}
 */
const counted = (answer) => {
  traffic.open += 1;
  return answer.finally(() => Object.assign(traffic, { open: traffic.open - 1, lastAnswer: performance.now() }));
};

/**
 * Asks raftscope for a part of what it adds to the page.
 * @param {string} name The path after `/raftscope/`.
 * @param {string} at
 * @param {AbortSignal} [signal]
 * @returns {Promise<?object>} Null if it was aborted, or after a notice has said why there is no answer.
 */
const fetchPart = async (name, at, signal) => {
  try {
    const response = await nativeFetch(`/raftscope/${name}`, { headers: headersFor(at), signal });
    if (response.ok) return await response.json();
    showNotice(refusalReason((name) => response.headers.get(name)));
  } catch {
    if (!signal?.aborted) showNotice('no answer; raftscope has probably ended');
  }
  return null;
};

/** @type {Promise<?BarContent>} */
const ownBar = counted(fetchPart('bar', moment));

/** Nomad's UI words relative times with Moment.js, whose clock can be replaced. Its timers keep the real clock. */
const setClock = async () => {
  await new Promise((resolve) => addEventListener('DOMContentLoaded', resolve));
  const time = (await ownBar)?.unixMilliseconds;
  if (!time) return;
  try {
    const library = window.require('moment');
    (library.default ?? library).now = () => time;
  } catch {
    showNotice('with this version of Nomad, relative times count from the present', 'warnings');
  }
};
const clockIsSet = setClock();

window.fetch = async (resource, options) => {
  const isRequest = resource instanceof Request;
  const url = ownUrl(isRequest ? resource.url : resource);
  const request = new Request(url, isRequest ? new Request(resource, options) : options);
  if (waitsForChange(url)) {
    request.signal.throwIfAborted();
    return new Promise((_, reject) => request.signal.addEventListener('abort', () => reject(request.signal.reason)));
  }
  for (const [name, value] of headersFor(moment)) request.headers.set(name, value);
  const answer = clockIsSet.then(() => nativeFetch(request));
  // The UI never stops asking for statistics.
  const response = await (isStatistic(url) ? answer : counted(answer));
  noteAnswer(url, response.status, (name) => response.headers.get(name));
  return response;
};

window.XMLHttpRequest = class extends XMLHttpRequest {
  /** @type {URL} */
  #url;

  /** @type {XMLHttpRequest['open']} */
  open(method, address, ...rest) {
    this.#url = ownUrl(address);
    super.open(method, this.#url, ...rest);
  }

  /** @type {XMLHttpRequest['send']} */
  send(body) {
    if (waitsForChange(this.#url)) return;
    for (const [name, value] of headersFor(moment)) this.setRequestHeader(name, value);
    this.addEventListener('load', () => noteAnswer(this.#url, this.status, (name) => this.getResponseHeader(name)));
    super.send(body);
    counted(new Promise((resolve) => this.addEventListener('loadend', resolve)));
  }
};

// The UI opens a socket only to run a command in a task. Without the token, raftscope refuses it.
window.WebSocket = class extends WebSocket {
  /** @param {string | URL} address */
  constructor(address) {
    super(`ws://${location.host}${ownUrl(address).pathname}`);
    showNotice('this is a read-only view of the past; no command can run in it');
  }
};

