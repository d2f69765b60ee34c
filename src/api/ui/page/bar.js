// The time bar. Text from the log is only ever set as text.

/**
 * @typedef {{index: number, time: ?string}} TimedEntry
 * @typedef {TimedEntry & {kind: 'act' | 'warning' | 'error', until: ?number, text: string}} TimeMark
 * @typedef {object} BarContent
 * @property {string} source
 * @property {string[]} warnings
 * @property {TimedEntry} now
 * @property {TimedEntry} first
 * @property {TimedEntry} last
 * @property {?number} previousEntry
 * @property {?number} nextEntry
 *
 * @typedef {object} Marks
 * @property {?TimeMark} previousAct
 * @property {?TimeMark} nextAct
 * @property {number} openIncidents
 * @property {TimeMark[]} marks
 * @property {number} leftOut
 */

/**
 * @param {'bar' | 'marks'} name
 * @param {string} at
 * @returns {Promise<?(BarContent | Marks)>} Null after a notice has said why.
 */
const fetchPart = async (name, at) => {
  try {
    const response = await nativeFetch(`/raftscope/${name}`, { headers: headersFor(at) });
    if (response.ok) return await response.json();
    showNotice(refusalReason((name) => response.headers.get(name)));
  } catch {
    showNotice('no answer; raftscope has probably ended');
  }
  return null;
};

/**
 * Loads the same page at another moment, if the log has it.
 * @param {string | number} at
 */
const goTo = async (at) => {
  dropOldNotices();
  host.ariaBusy = 'true';
  const content = await fetchPart('bar', String(at));
  host.ariaBusy = 'false';
  if (content) location.assign(atMoment(location.href, String(content.now.index)));
};

/** @type {(entry: TimedEntry) => string} */
const entryWords = ({ time, index }) => (time ? `${time}, entry ${index}` : `entry ${index}`);

/** @type {(mark: TimeMark) => string} */
const markWords = (mark) => `${entryWords(mark)}: ${mark.text}`;

/** @type {(mark: TimeMark, index: number) => boolean} */
const isOpenAt = (mark, index) => mark.kind !== 'act' && mark.index <= index && index < (mark.until ?? Infinity);

/**
 * @param {string} id Of its button.
 * @param {?number} index
 * @param {string} title
 */
const offerStep = (id, index, title) => {
  if (index) Object.assign(part(id), { disabled: false, title, onclick: () => goTo(index) });
};

/** @type {(entries: number, content: BarContent) => string} */
const trackShare = (entries, { first, last }) => `${(100 * entries) / Math.max(last.index - first.index, 1)}%`;

/** @param {BarContent} content */
const showTrack = (content) => {
  const { now, first, last } = content;
  const track = part('track');
  part('cursor').style.left = trackShare(now.index - first.index, content);
  track.onclick = ({ target, offsetX }) => {
    if (target === track) goTo(first.index + Math.round((offsetX / track.clientWidth) * (last.index - first.index)));
  };
  part('first').textContent = entryWords(first);
  part('last').textContent = entryWords(last);
};

/** @param {BarContent & Marks} content */
const showMarks = (content) => {
  const { now, first, last, marks, previousAct, nextAct } = content;
  for (const mark of marks) {
    const tick = element('i', { className: mark.kind, title: markWords(mark), onclick: () => goTo(mark.index) });
    tick.style.left = trackShare(mark.index - first.index, content);
    if (mark.kind !== 'act') tick.style.width = trackShare((mark.until ?? last.index) - mark.index, content);
    part('track').append(tick);
  }
  const here = marks.filter((mark) => mark.index === now.index).map((mark) => mark.text).join('; ');
  Object.assign(part('happened'), { textContent: here, title: here });
  if (previousAct) offerStep('previous-act', previousAct.index, markWords(previousAct));
  if (nextAct) offerStep('next-act', nextAct.index, markWords(nextAct));
  showList(content);
};

/** @param {BarContent & Marks} content */
const showList = ({ now, marks, openIncidents, leftOut }) => {
  /** @type {(mark: TimeMark) => HTMLElement} */
  const row = (mark) => {
    const kind = mark.kind === 'act' ? 'act' : isOpenAt(mark, now.index) ? `open ${mark.kind}` : mark.kind;
    const cells = [mark.time ?? '', `entry ${mark.index}`, kind, mark.text].map((text) => element('span', {}, text));
    return element('button', { className: mark.kind, onclick: () => goTo(mark.index) }, ...cells);
  };
  const here = element('p', { className: 'here' }, `This page: ${entryWords(now)}`);
  const rest = leftOut ? `${leftOut} more are far from this moment. ` : '';
  part('list').append(
    ...marks.filter((mark) => mark.index <= now.index).map(row),
    here,
    ...marks.filter((mark) => mark.index > now.index).map(row),
    element('p', {}, `${rest}An incident is described as it was at its end, or at the end of the log.`),
  );
  const open = `${openIncidents || 'No'} open incident${openIncidents === 1 ? '' : 's'}`;
  Object.assign(part('toggle'), { disabled: false, textContent: `${open} · list` }).onclick = () => {
    part('list').hidden = !part('list').hidden;
    part('toggle').ariaExpanded = String(!part('list').hidden);
    here.scrollIntoView({ block: 'center' });
  };
};

/** @param {string} prefix Nomad's UI sets a new title on each page. */
const keepTitlePrefix = (prefix) => {
  const add = () => {
    if (!document.title.startsWith(prefix)) document.title = `${prefix} ${document.title}`;
  };
  new MutationObserver(add).observe(document.head, { subtree: true, childList: true, characterData: true });
  add();
};

/** @param {BarContent} content */
const show = async (content) => {
  const { now, source, warnings, previousEntry, nextEntry } = content;
  showMomentInUrls(String(now.index));
  keepTitlePrefix(`[Replay ${now.time ?? `of entry ${now.index}`}]`);
  part('time').textContent = now.time ?? 'time unknown';
  part('entry').textContent = `entry ${now.index}`;
  part('badge').title = `raftscope replays ${source}`;
  part('warnings').append(...warnings.map((warning) => element('li', {}, sentence(warning))));
  offerStep('previous-entry', previousEntry, `entry ${previousEntry}`);
  offerStep('next-entry', nextEntry, `entry ${nextEntry}`);
  showTrack(content);
  const marks = await fetchPart('marks', moment);
  if (marks) showMarks({ ...content, ...marks });
};

// Nomad's UI would take typed letters for its shortcuts.
for (const type of ['keydown', 'keyup', 'keypress']) host.addEventListener(type, (event) => event.stopPropagation());
part('typed').onkeydown = ({ key, target }) => {
  if (key === 'Enter' && target.value.trim()) goTo(target.value);
};
new ResizeObserver(() => {
  document.documentElement.style.setProperty('--raftscope-bar', `${part('bar').offsetHeight}px`);
}).observe(part('bar'));
fetchPart('bar', moment).then((content) => content && show(content));
