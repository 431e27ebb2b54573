// The files of a service with jobs, and what the jobs record next.

export const before = {
  currency: 'EUR',
  'jobs/invoices/.schedule': 'Monday',
  'jobs/shipping/.layout': 'layout',
  'jobs/shipping/checkpoints/acme': 'order 1',
};
export const recorded = {
  'jobs/invoices/.schedule': 'Tuesday',
  'jobs/shipping/checkpoints/acme': 'order 2',
  'jobs/shipping/checkpoints/zeta': 'order 7',
  'migrations/1/.once': 'done',
};
