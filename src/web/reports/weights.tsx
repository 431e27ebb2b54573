// Drains an instance or sets its weight. Both write the weight file, which heartbeats never touch.
import { defaultWeight, weightFile, weightMax } from '../../core/services/index.ts';
import { deleteFile, RequestError, writeFile } from '../api.ts';
import { confirmAction } from '../editing/confirm.tsx';
import { writeOnce } from '../editing/first-attempt.ts';
import { canWrite } from '../session.ts';
import { renderAction } from './report-parts.tsx';
import type { InstanceRow, ServiceRow } from './types.ts';

export const canSetWeight = (service: string, instance: InstanceRow): boolean =>
  instance.status !== 'ignored' && canWrite(weightFile(service, instance.id));

async function setWeight(
  { name }: ServiceRow,
  instance: InstanceRow,
  weight: number,
): Promise<string> {
  const path = weightFile(name, instance.id);
  const expected = { revision: instance.weightRevision };
  const bytes = weight === defaultWeight ? null : new TextEncoder().encode(String(weight));
  await writeOnce(
    path,
    bytes,
    bytes === null ? deleteFile(path, expected) : writeFile(path, bytes, expected),
  );
  const result = weight === 0 ? 'is out of rotation' : `has weight ${weight}`;
  return `${name}/${instance.id} ${result}.`;
}

function warnIfLast({ name, states }: ServiceRow, { status }: InstanceRow) {
  const { passing = 0, failing = 0 } = states;
  if (passing + failing === 1 && (status === 'passing' || status === 'failing'))
    return (
      <p class="message">
        This is the last instance in rotation. Without it, {name} is unavailable.
      </p>
    );
  if (passing === 1 && status === 'passing')
    return (
      <p class="message">
        This is the last passing instance. Without it, requests go to the failing ones.
      </p>
    );
  return null;
}

const drain = (service: ServiceRow, instance: InstanceRow): Promise<boolean> =>
  confirmAction({
    title: `Drain ${service.name}/${instance.id}?`,
    body: (
      <>
        <p>
          This sets its weight to 0. Gateways and DNS stop sending new requests to{' '}
          <code>{instance.address}</code>, and open requests finish. It stays out of rotation until
          you resume it, even if it restarts.
        </p>
        {warnIfLast(service, instance)}
      </>
    ),
    action: 'Drain',
    isDestructive: true,
    run: () => setWeight(service, instance, 0),
  });

const resume = (service: ServiceRow, instance: InstanceRow): Promise<boolean> =>
  confirmAction({
    title: `Resume ${service.name}/${instance.id}?`,
    body: `This sets its weight to the default of ${defaultWeight}, so that it can receive requests again.`,
    action: 'Resume',
    run: () => setWeight(service, instance, defaultWeight),
  });

const editWeight = (service: ServiceRow, instance: InstanceRow): Promise<boolean> =>
  confirmAction({
    title: `Set the weight of ${service.name}/${instance.id}`,
    body: (
      <>
        <label for="weight">Weight, from 0 to {weightMax}</label>
        <input
          id="weight"
          name="weight"
          inputMode="numeric"
          autocomplete="off"
          defaultValue={instance.weight}
          aria-describedby="weight-help"
          onFocus={({ currentTarget }) => currentTarget.select()}
        />
        <p id="weight-help" class="dim">
          Instances share requests in proportion to their weights. The default is {defaultWeight},
          and 0 drains the instance.
        </p>
      </>
    ),
    action: 'Set weight',
    run: async (form) => {
      const text = String(form.get('weight')).trim();
      if (/^[0-9]{1,4}$/.test(text) && Number(text) <= weightMax)
        return setWeight(service, instance, Number(text));
      const expected = `a whole number from 0 to ${weightMax}`;
      throw new RequestError('rejected', `The weight must be ${expected}, not "${text}"`);
    },
  });

export function renderWeightActions(service: ServiceRow, instance: InstanceRow) {
  if (!canSetWeight(service.name, instance)) return null;
  const { id, weight } = instance;
  return [
    weight === 0
      ? renderAction('Resume', `Resume ${id}`, () => resume(service, instance))
      : renderAction('Drain', `Drain ${id}`, () => drain(service, instance)),
    renderAction('Weight', `Weight of ${id}`, () => editWeight(service, instance)),
  ];
}
