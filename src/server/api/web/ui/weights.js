// Drains an instance or sets its weight. Both write the weight file, which heartbeats never touch.
/** @import { InstanceRow, ServiceRow } from '../reports/types.ts' */
import { deleteFile, RequestError, writeFile } from './api.js';
import { confirmAction } from './editing/confirm.js';
import { html } from './html.js';
import { renderAction } from './reports/report-parts.js';
import { canWrite } from './session.js';

const defaultWeight = 100;
const weightMax = 1000;

/** @param {string} service @param {InstanceRow} instance */
const toWeightPath = (service, { id }) => `/service/${service}/${id}.weight`;

/** @param {string} service @param {InstanceRow} instance */
export const canSetWeight = (service, instance) =>
  instance.status !== 'ignored' && canWrite(toWeightPath(service, instance));

/** @param {ServiceRow} service @param {InstanceRow} instance @param {number} weight */
async function setWeight({ name }, instance, weight) {
  const path = toWeightPath(name, instance);
  const expected = { revision: instance.weightRevision };
  if (weight === defaultWeight) await deleteFile(path, expected);
  else await writeFile(path, String(weight), expected);
  const result = weight === 0 ? 'is out of rotation' : `has weight ${weight}`;
  return `${name}/${instance.id} ${result}.`;
}

/** @param {ServiceRow} service @param {InstanceRow} instance */
function warnIfLast({ name, states }, { status }) {
  const { passing = 0, failing = 0 } = states;
  if (passing + failing === 1 && (status === 'passing' || status === 'failing'))
    return html`<p class="message">This is the last instance in rotation. Without it, ${name} is unavailable.</p>`;
  if (passing === 1 && status === 'passing')
    return html`<p class="message">This is the last passing instance. Without it, requests go to the failing ones.</p>`;
  return null;
}

/** @param {ServiceRow} service @param {InstanceRow} instance */
const drain = (service, instance) =>
  confirmAction({
    title: `Drain ${service.name}/${instance.id}?`,
    body: html`
      <p>This sets its weight to 0. Gateways and DNS stop sending new requests to <code>${instance.address}</code>,
        ${' '}and open requests finish. It stays out of rotation until you resume it, even if it restarts.</p>
      ${warnIfLast(service, instance)}`,
    action: 'Drain',
    isDestructive: true,
    run: () => setWeight(service, instance, 0),
  });

/** @param {ServiceRow} service @param {InstanceRow} instance */
const resume = (service, instance) =>
  confirmAction({
    title: `Resume ${service.name}/${instance.id}?`,
    body: `This sets its weight to the default of ${defaultWeight}, so that it can receive requests again.`,
    action: 'Resume',
    run: () => setWeight(service, instance, defaultWeight),
  });

/** @param {ServiceRow} service @param {InstanceRow} instance */
const editWeight = (service, instance) =>
  confirmAction({
    title: `Set the weight of ${service.name}/${instance.id}`,
    body: html`
      <label for="weight">Weight, from 0 to ${weightMax}</label>
      <input id="weight" name="weight" inputmode="numeric" autocomplete="off" defaultValue=${instance.weight}
        aria-describedby="weight-help" onFocus=${(/** @type {any} */ { target }) => target.select()} />
      <p id="weight-help" class="dim">Instances share requests in proportion to their weights. The default is ${defaultWeight}, and 0 drains the instance.</p>`,
    action: 'Set weight',
    run: async (form) => {
      const text = String(form.get('weight')).trim();
      if (/^[0-9]{1,4}$/.test(text) && Number(text) <= weightMax)
        return setWeight(service, instance, Number(text));
      const expected = `a whole number from 0 to ${weightMax}`;
      throw new RequestError('rejected', `The weight must be ${expected}, not "${text}"`);
    },
  });

/** @param {ServiceRow} service @param {InstanceRow} instance */
export function renderWeightActions(service, instance) {
  if (!canSetWeight(service.name, instance)) return null;
  const { id, weight } = instance;
  return [
    weight === 0
      ? renderAction('Resume', `Resume ${id}`, () => resume(service, instance))
      : renderAction('Drain', `Drain ${id}`, () => drain(service, instance)),
    renderAction('Weight', `Weight of ${id}`, () => editWeight(service, instance)),
  ];
}
