// What `doctor` says at this moment: the list of open incidents, and the verdict on the page of a job or a node.
// The page of a variable has its last writer in the place of the verdict.

/**
 * @template T
 * @typedef {{items: T[], leftOut: number}} Shortened
 */

/**
 * @typedef {{index: number, text: string}} PageMoment
 * @typedef {{name: string, page: string}} PageLink
 *
 * @typedef {object} PageAccount
 * @property {'error' | 'warning'} severity
 * @property {string} headline
 * @property {?string} reason
 * @property {?string} length
 * @property {PageMoment} since
 * @property {{sentence: string, at: ?PageMoment}[]} attributions
 * @property {?string} page
 *
 * @typedef {object} IncidentDetails
 * @property {?PageMoment} earlierStart
 * @property {?PageMoment} causeAt
 * @property {?string} partOf
 * @property {Shortened<PageAccount>} members
 * @property {Shortened<PageLink>} objects
 * @property {?string} next
 * @property {Shortened<string>} repairs
 * @property {Shortened<string | null>} repairNotes
 * @property {Shortened<string>} hints
 *
 * @typedef {PageAccount & IncidentDetails} PageIncident
 *
 * @typedef {object} PageDiagnosis
 * @property {boolean} complete
 * @property {boolean} healthy
 * @property {?string} summary
 * @property {string} totals
 * @property {number} openIncidents
 * @property {PageIncident[]} incidents
 * @property {Record<string, {severity: 'error' | 'warning', text: string}>} worstProblems
 */

const SIGNS = { error: '✗', warning: '!' };
/** An incident shows this many links, and the page of a node this many incidents. The others are folded. */
const UNFOLDED_LINKS = 8;
const UNFOLDED_INCIDENTS = 3;

/** @type {(count: number, noun: string) => string} */
const countWords = (count, noun) => `${count} ${noun}${count === 1 ? '' : 's'}`;

/** @type {(...children: (Node | string)[]) => HTMLElement} */
const line = (...children) => element('p', {}, ...children);

/** @type {(label: string, children: Node[]) => HTMLElement[]} */
const folded = (label, children) =>
  children.length ? [element('details', {}, element('summary', {}, label), ...children)] : [];

/** @type {(list: Shortened<unknown>) => HTMLElement[]} */
const leftOutLine = ({ leftOut }) => (leftOut ? [line(`raftscope doctor --all lists ${leftOut} more.`)] : []);

/** @type {(page: string, text: string) => HTMLElement} */
const pageLink = (page, text) => element('a', { href: atMoment(page, moment) }, text);

/**
 * A problem can be older than the first state. Its button then leads to that state.
 * @param {PageMoment} at
 * @returns {HTMLElement}
 */
const momentButton = ({ index, text }) => {
  const onclick = async () => jumpTo(Math.max(index, (await ownBar).first.index));
  return element('button', { className: 'moment', title: 'Go to this moment', onclick }, text);
};

/**
 * @param {PageAccount & Partial<IncidentDetails>} account
 * @returns {HTMLElement}
 */
const accountElement = ({ severity, headline, reason, length, since, attributions, page, earlierStart, causeAt }) => {
  const isElsewhere = page && decodeURIComponent(page) !== decodeURIComponent(location.pathname);
  const sign = element('span', { className: 'sign', role: 'img', ariaLabel: severity }, SIGNS[severity]);
  const times = line(length ? `for ${length}, since ` : 'since ', momentButton(since));
  if (earlierStart) times.append('; the incident began at ', momentButton(earlierStart));
  if (causeAt) times.append(' (the cause was recorded at ', momentButton(causeAt), ')');
  return element(
    'article',
    { className: severity },
    element('h3', {}, sign, isElsewhere ? pageLink(page, headline) : headline),
    ...(reason ? [element('p', { className: 'reason' }, reason)] : []),
    times,
    ...attributions.map(({ sentence, at }) => line(sentence, ...(at ? [' (', momentButton(at), ')'] : []), '.')),
  );
};

/** @type {(links: HTMLElement[], more: number) => HTMLElement} */
const linkLine = (links, more) => element('p', { className: 'objects' }, ...links, more ? `and ${more} more` : '');

/** @type {(label: string, command: string) => HTMLElement} */
const commandLine = (label, command) => line(`${label}: `, element('code', {}, command));

/**
 * @param {PageIncident} incident
 * @returns {HTMLElement}
 */
const incidentElement = (incident) => {
  const { partOf, members, objects, next, repairs, repairNotes, hints } = incident;
  const links = objects.items.map(({ page, name }) => pageLink(page, name));
  const otherLinks = links.slice(UNFOLDED_LINKS);
  const details = [
    ...(otherLinks.length ? [linkLine(otherLinks, objects.leftOut)] : []),
    ...members.items.map(accountElement),
    ...leftOutLine(members),
    ...(next ? [commandLine('Next', next)] : []),
    ...repairs.items.flatMap((repair, position) => {
      const note = repairNotes.items[position];
      return [commandLine('Repair', repair), ...(note ? [line(note)] : [])];
    }),
    ...leftOutLine(repairs),
    ...hints.items.map((hint) => line(`Hint: ${hint}`)),
    ...leftOutLine(hints),
  ];
  const problems = members.items.length + members.leftOut;
  const label = problems ? `${countWords(problems, 'problem')}, and what to do` : 'What to do';
  const article = accountElement(incident);
  if (partOf) article.append(line(`Part of an incident: ${partOf}.`));
  article.append(linkLine(links.slice(0, UNFOLDED_LINKS), otherLinks.length + objects.leftOut), ...folded(label, details));
  return article;
};

/**
 * A click on a row opens its job or node, unless it hits a control or ends a selection of text.
 * @param {PageIncident} incident
 * @returns {HTMLElement}
 */
const incidentRow = (incident) => {
  const row = incidentElement(incident);
  if (!incident.page) return row;
  row.classList.add('opens');
  row.onclick = ({ target }) => {
    if (target.closest('a, button, details') || String(getSelection())) return;
    location.assign(atMoment(incident.page, moment));
  };
  return row;
};

const showIncidents = async () => {
  const diagnosis = await clusterDiagnosis;
  const button = part('show-incidents');
  button.textContent = 'No diagnosis';
  if (!diagnosis) return;
  const { complete, totals, openIncidents, incidents } = diagnosis;
  const rest = leftOutLine({ leftOut: openIncidents - incidents.length });
  part('incidents').append(element('p', { className: 'totals' }, totals), ...incidents.map(incidentRow), ...rest);
  const none = complete ? 'No open incidents' : 'Incidents unknown';
  button.textContent = openIncidents ? countWords(openIncidents, 'open incident') : none;
  button.className = worstSeverity(incidents) ?? '';
  offerList('incidents');
};

/** @type {(incidents: PageIncident[]) => string | undefined} */
const worstSeverity = (incidents) => Object.keys(SIGNS).find((kind) => incidents.some((it) => it.severity === kind));

/**
 * @param {Record<string, string>} subject
 * @param {AbortSignal} [signal]
 * @returns {Promise<?PageDiagnosis>}
 */
const fetchDiagnosis = async (subject, signal) =>
  (await ownBar) && worthWaitingFor(fetchPart(`diagnosis?${new URLSearchParams(subject)}`, moment, signal));

/** @returns {?Record<string, string>} The job, node or variable that this page and its tabs are about. */
const pageSubject = () => {
  const [, , section, segment, ...rest] = location.pathname.split('/');
  if (!segment || (section === 'jobs' && segment === 'run')) return null;
  if (section === 'clients') return { node: decodeURIComponent(segment) };
  const isVariable = section === 'variables' && segment === 'var';
  if (section !== 'jobs' && !isVariable) return null;
  const name = decodeURIComponent(isVariable ? rest.join('/') : segment);
  const [, id = name, named] = name.match(/^(.*)@([^@]*)$/s) ?? [];
  const namespace = named ?? new URLSearchParams(location.search).get('namespace') ?? 'default';
  return isVariable ? { variable: id, namespace } : { job: id, namespace };
};

const verdictHost = element('div', { id: 'raftscope-verdict' });
const verdictRoot = verdictHost.attachShadow({ mode: 'open' });
/** The subject whose verdict is shown, as JSON. */
let verdictSubject = 'null';
/** Each verdict costs a replay, so the request ends when the reader leaves the page. */
let verdictRequest = new AbortController();

/** @type {(tone: string, ...children: Node[]) => void} */
const drawVerdict = (tone, ...children) => {
  const section = element('section', { id: 'verdict', className: tone, ariaLabel: 'Diagnosis' });
  section.append(element('h2', {}, 'raftscope’s diagnosis'), ...children);
  verdictRoot.replaceChildren(bar.querySelector('style').cloneNode(true), section);
};

/** @param {Record<string, string>} subject */
const showVerdict = async (subject) => {
  drawVerdict('', line('Examining the log…'));
  const { signal } = verdictRequest;
  const diagnosis = await fetchDiagnosis(subject, signal);
  if (signal.aborted) return;
  if (!diagnosis) return drawVerdict('', line('There is no diagnosis. The time bar says why.'));
  const { healthy, summary, totals, openIncidents, incidents } = diagnosis;
  const articles = incidents.map(incidentElement);
  const rest = [...articles.slice(UNFOLDED_INCIDENTS), ...leftOutLine({ leftOut: openIncidents - incidents.length })];
  drawVerdict(
    worstSeverity(incidents) ?? (healthy ? 'healthy' : ''),
    ...(summary ? [element('p', { className: 'summary' }, summary)] : []),
    ...articles.slice(0, UNFOLDED_INCIDENTS),
    ...folded(countWords(openIncidents - UNFOLDED_INCIDENTS, 'more incident'), rest),
    element('p', { className: 'totals' }, totals),
  );
};

/** @param {Record<string, string>} subject */
const showWriter = async ({ variable, namespace }) => {
  drawVerdict('', line('Examining the log…'));
  const { signal } = verdictRequest;
  const response = await fetch(`/v1/var/${encodeURIComponent(variable)}?${new URLSearchParams({ namespace })}`);
  if (signal.aborted) return;
  if (!response.ok) return drawVerdict('', line('The variable cannot be read at this moment.'));
  const index = (await response.json()).ModifyIndex;
  /** @type {?{by: string, when: string, path: string}} */
  const found = await worthWaitingFor(fetchPart(`writer?entry=${index}`, moment, signal));
  if (signal.aborted) return;
  const write = found?.path === variable ? found : null;
  const when = momentButton({ index, text: write?.when ?? `entry ${index}` });
  if (write?.by) drawVerdict('', line(`This variable was last written by ${write.by} at `, when, '.'));
  else drawVerdict('', line('This variable was last written at ', when, '. The sender is unknown.'));
};

/** Nomad's UI replaces its page without loading a new one, so this runs after every change to the document. */
const placeVerdict = () => {
  const subject = pageSubject();
  if (verdictSubject !== JSON.stringify(subject)) {
    verdictSubject = JSON.stringify(subject);
    verdictRequest.abort();
    verdictRequest = new AbortController();
    if (subject?.variable) showWriter(subject);
    else if (subject) showVerdict(subject);
  }
  // The page of a job that has been purged is an error page.
  const content = subject && document.querySelector('.page-column.is-right > .section, .error-links');
  if (!content) verdictHost.remove();
  else if (content.previousElementSibling !== verdictHost) content.before(verdictHost);
};

new MutationObserver(placeVerdict).observe(document.body, { subtree: true, childList: true });
// Between two variables, only texts and the address change.
new MutationObserver(placeVerdict).observe(document.documentElement, { attributeFilter: ['data-raftscope-page'] });
placeVerdict();
const clusterDiagnosis = fetchDiagnosis({});
showIncidents();
