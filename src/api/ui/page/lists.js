// Marks the jobs and nodes that have an open problem in Nomad's lists. page.css draws the marks.

/** @param {PageDiagnosis} diagnosis */
const keepListsMarked = ({ worstProblems }) => {
  const problems = new Map(Object.entries(worstProblems).map(([page, problem]) => [decodeURIComponent(page), problem]));
  const mark = () => {
    for (const link of document.querySelectorAll('td a.is-primary[href^="/ui/"]')) {
      const problem = problems.get(decodeURIComponent(link.pathname));
      if (problem) {
        link.dataset.raftscopeProblem = problem.severity;
        link.title = `raftscope: ${problem.text}`;
      } else if (link.dataset.raftscopeProblem) {
        // Nomad's UI can reuse a row for another job.
        link.removeAttribute('data-raftscope-problem');
        link.removeAttribute('title');
      }
    }
  };
  new MutationObserver(mark).observe(document.body, { subtree: true, childList: true, attributeFilter: ['href'] });
  mark();
};

clusterDiagnosis.then((diagnosis) => diagnosis && keepListsMarked(diagnosis));
