// The time bar. Text from the log is only ever set as text.

/**
 * @typedef {{index: number, time: ?string}} TimedEntry
 * @typedef {TimedEntry & {kind: 'act' | 'warning' | 'error', until: ?number, when: string, text: string}} TimeMark
 * @typedef {object} BarContent
 * @property {string} source
 * @property {string[]} warnings
 * @property {TimedEntry} now
 * @property {?number} unixMilliseconds The time of `now`.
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

/** @type {(entry: TimedEntry) => string} */
const entryWords = ({ time, index }) => (time ? `${time}, entry ${index}` : `entry ${index}`);

/** @type {(mark: TimeMark) => string} */
const markWords = (mark) => `${mark.when}: ${mark.text}`;

/**
 * @param {string} id The ID of the button.
 * @param {string} title
 * @param {() => void} onclick
 */
const offerStep = (id, title, onclick) => Object.assign(part(id), { disabled: false, title, onclick });

/**
 * Opens one of the lists above the bar, and closes the others.
 * @param {?string} id Null closes them all.
 */
const openList = (id) => {
  for (const list of bar.querySelectorAll('.list')) {
    list.hidden = list.id !== id;
    part(`show-${list.id}`).ariaExpanded = String(!list.hidden);
  }
  bar.querySelector('.list:not([hidden]) .here')?.scrollIntoView({ block: 'center' });
};

/**
 * Enables the button of a list that has been filled, and opens the list if it was open before the last move.
 * @param {string} id
 */
const offerList = (id) => {
  Object.assign(part(`show-${id}`), { disabled: false, onclick: () => openList(part(id).hidden ? id : null) });
  if (earlierPlace?.list === id) openList(id);
};

/** @type {(entries: number, content: BarContent) => string} */
const trackShare = (entries, { first, last }) => `${(100 * entries) / Math.max(last.index - first.index, 1)}%`;

/** @param {BarContent} content */
const showTrack = (content) => {
  const { now, first, last } = content;
  const track = part('track');
  part('cursor').style.left = trackShare(now.index - first.index, content);
  track.onclick = ({ target, offsetX }) => {
    if (target === track) jumpTo(first.index + Math.round((offsetX / track.clientWidth) * (last.index - first.index)));
  };
  part('first').textContent = entryWords(first);
  part('last').textContent = entryWords(last);
};

/** @param {BarContent & Marks} content */
const showMarks = (content) => {
  const { now, first, last, marks, previousAct, nextAct } = content;
  for (const mark of marks) {
    const tick = element('i', { className: mark.kind, title: markWords(mark), onclick: () => jumpTo(mark.index) });
    tick.style.left = trackShare(mark.index - first.index, content);
    if (mark.kind !== 'act') tick.style.width = trackShare((mark.until ?? last.index) - mark.index, content);
    part('track').append(tick);
  }
  // The mark of an incident has the words of a later moment.
  const acts = marks.filter((mark) => mark.kind === 'act' && mark.index === now.index);
  const here = acts.map((act) => act.text).join('; ');
  Object.assign(part('happened'), { textContent: here, title: here });
  if (previousAct) offerStep('previous-act', markWords(previousAct), () => stepTo(previousAct.index));
  if (nextAct) offerStep('next-act', markWords(nextAct), () => stepTo(nextAct.index));
  showTimeline(content);
};

/** @param {BarContent & Marks} content */
const showTimeline = ({ now, marks, leftOut }) => {
  /** @type {(mark: TimeMark) => HTMLElement} */
  const row = (mark) =>
    element(
      'button',
      { className: `mark ${mark.kind}`, onclick: () => jumpTo(mark.index) },
      element('span', { className: 'when' }, mark.when),
      element('span', { className: 'kind' }, mark.kind),
      element('span', { className: 'text' }, mark.text),
    );
  const rest = leftOut ? `${leftOut} more are far from this moment. ` : '';
  part('timeline').append(
    ...marks.filter((mark) => mark.index <= now.index).map(row),
    element('p', { className: 'here' }, `This page: ${entryWords(now)}`),
    ...marks.filter((mark) => mark.index > now.index).map(row),
    element('p', {}, `${rest}An incident is described as it was at its end, or at the end of the log.`),
  );
  offerList('timeline');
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
  if (previousEntry) offerStep('previous-entry', `entry ${previousEntry} (←)`, () => stepByEntry('previousEntry'));
  if (nextEntry) offerStep('next-entry', `entry ${nextEntry} (→)`, () => stepByEntry('nextEntry'));
  showTrack(content);
  const marks = await worthWaitingFor(fetchPart('marks', moment));
  if (marks) showMarks({ ...content, ...marks });
};

// Nomad's UI would take typed letters for its shortcuts.
for (const type of ['keydown', 'keyup', 'keypress']) host.addEventListener(type, (event) => event.stopPropagation());
part('typed').onkeydown = ({ key, target }) => {
  if (key === 'Enter' && target.value.trim()) jumpTo(target.value);
};
new ResizeObserver(() => {
  document.documentElement.style.setProperty('--raftscope-bar', `${part('bar').offsetHeight}px`);
}).observe(part('bar'));
ownBar.then((content) => content && show(content));
