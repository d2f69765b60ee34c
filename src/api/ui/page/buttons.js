// Disables the controls that would change the cluster. The API refuses every write, also from a control that is missed.

const CONTROLS = '.page-column.is-right :is(button, a.button, a.hds-button, .popover > [role="button"], label.toggle)';
/** Nomad's UI asks for a confirmation only before a write. The steppers scale a task group. */
const WRITING_CONTAINERS = '.two-step-button, .stepper-input, .exec-open-button, .actions-dropdown';
/** Other controls can be recognised only by their labels. */
const WRITING_LABEL =
  /^(Add|Clone|Create|Delete|Dispatch|Drain|Edit|Eligible|Exec|Force|Plan|Promote|Run|Save|Tag|Update Drain)(\s|$)/;

const disableWriting = () => {
  for (const control of document.querySelectorAll(`${CONTROLS}:not([data-raftscope-disabled]), .stepper-input input`)) {
    if (!control.closest(WRITING_CONTAINERS) && !WRITING_LABEL.test(control.textContent.trim())) continue;
    control.dataset.raftscopeDisabled = '';
    Object.assign(control, { ariaDisabled: 'true', title: 'This is a read-only view of the past.' });
    for (const input of [control, ...control.querySelectorAll('input')]) input.disabled = true;
  }
};
new MutationObserver(disableWriting).observe(document.body, { subtree: true, childList: true });

/**
 * Links and menus have no disabled state, so their events are stopped instead.
 * @param {MouseEvent | KeyboardEvent} event
 */
const stopIfDisabled = (event) => {
  const activates = event.type !== 'keydown' || ['Enter', ' ', 'ArrowDown'].includes(event.key);
  if (!activates || !event.target.closest?.('[data-raftscope-disabled]')) return;
  event.preventDefault();
  event.stopPropagation();
};
for (const type of ['click', 'mousedown', 'keydown']) addEventListener(type, stopIfDisabled, true);
