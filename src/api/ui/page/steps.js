// Takes the page to another moment. Nomad's UI keeps what it has fetched, so each move loads the page again.

/**
 * What the reader was looking at before a move.
 * @typedef {object} ReadingPlace
 * @property {number} scrollY
 * @property {?string} list The ID of the list that was open.
 * @property {?string} focus The ID of the bar's element that had the focus.
 */

const PLACE_KEY = 'raftscopePlace';

/** @type {?ReadingPlace} Null unless a move has led to this page. */
const earlierPlace = JSON.parse(sessionStorage.getItem(PLACE_KEY));
sessionStorage.removeItem(PLACE_KEY);

/** The picture of the old page stays for at most this many milliseconds. */
const LONGEST_HOLD = 10000;
/** The picture waits for at most this many milliseconds for an answer that needs a replay of the log. */
const LONGEST_WAIT = 1500;
/** Nomad's UI has its data once it has asked for nothing during this many milliseconds. */
const QUIET_TIME = 120;

/** @type {(milliseconds: number) => Promise<void>} */
const delay = (milliseconds) => new Promise((resolve) => setTimeout(resolve, milliseconds));

/**
 * Keeps the picture of the old page until an answer has come, unless that takes long.
 * @template T
 * @param {Promise<T>} answer
 * @returns {Promise<T>}
 */
// biome-ignore lint/correctness/noUnusedVariables: bar.js and incidents.js call it.
const worthWaitingFor = (answer) => {
  counted(Promise.race([answer, delay(LONGEST_WAIT)]));
  return answer;
};

/** Waits for the page's data, goes back to the reader's place, and removes the picture of the old page. */
const reveal = async () => {
  let wasQuiet = false;
  while (performance.now() < LONGEST_HOLD) {
    const isQuiet = traffic.open === 0 && document.querySelector('.page-layout, .error-container') !== null;
    if (isQuiet && wasQuiet && performance.now() - traffic.lastAnswer > QUIET_TIME) break;
    wasQuiet = isQuiet;
    await delay(QUIET_TIME / 3);
  }
  if (earlierPlace) {
    scrollTo(0, earlierPlace.scrollY);
    if (earlierPlace.focus) part(earlierPlace.focus)?.focus();
  }
  document.documentElement.dataset.raftscopeShown = '';
};
const revealed = reveal();

/** @type {Promise<?BarContent>} The moment that the latest move leads to. Keys can come faster than pages load. */
let destination = ownBar;

/**
 * @param {(from: ?BarContent) => ?(string | number)} choose Gives the moment to go to, if there is one.
 * @param {'assign' | 'replace'} method `assign` lets the browser's Back button return to this moment.
 */
const move = async (choose, method) => {
  dropOldNotices();
  host.ariaBusy = 'true';
  const own = destination.then(async (from) => {
    const at = choose(from);
    return (at && (await fetchPart('bar', String(at)))) || from;
  });
  destination = own;
  const [from, to] = await Promise.all([ownBar, own, revealed]);
  if (destination !== own) return;
  host.ariaBusy = 'false';
  if (to?.now.index === from?.now.index) return;
  /** @type {ReadingPlace} */
  const place = { scrollY, list: bar.querySelector('.list:not([hidden])')?.id, focus: bar.activeElement?.id };
  // The arrow keys should work after a typed moment.
  if (place.focus === 'typed') place.focus = null;
  sessionStorage.setItem(PLACE_KEY, JSON.stringify(place));
  location[method](atMoment(location.href, String(to.now.index)));
};

/** @type {(at: string | number) => Promise<void>} */
// biome-ignore lint/correctness/noUnusedVariables: bar.js and incidents.js call it.
const jumpTo = (at) => move(() => at, 'assign');

/** @type {(index: number) => Promise<void>} */
// biome-ignore lint/correctness/noUnusedVariables: bar.js calls it.
const stepTo = (index) => move(() => index, 'replace');

/** @type {(direction: 'previousEntry' | 'nextEntry') => Promise<void>} */
const stepByEntry = (direction) => move((from) => from?.[direction], 'replace');

const STEP_KEYS = new Map([
  ['ArrowLeft', 'previousEntry'],
  ['ArrowRight', 'nextEntry'],
]);

/** These elements need the arrow keys themselves. */
const KEY_USERS = `input, textarea, select, [contenteditable], [role=textbox], [role=combobox], [role=listbox],
  [role=menu], [role=slider], [role=tablist], [role=radiogroup]`;

addEventListener(
  'keydown',
  (event) => {
    const [target] = event.composedPath();
    const hasModifier = event.altKey || event.ctrlKey || event.metaKey || event.shiftKey;
    if (!STEP_KEYS.has(event.key) || hasModifier || target.closest?.(KEY_USERS)) return;
    event.preventDefault();
    stepByEntry(STEP_KEYS.get(event.key));
  },
  true,
);

// The browser can bring this page back as it left it, with the destination of its last move.
addEventListener('pageshow', ({ persisted }) => {
  if (persisted) destination = ownBar;
});
