// Compares a year of due times with a reference that reads each zone's clocks minute by minute.
import { expect, it } from 'vitest';
import { parseCron } from '../../../src/client/connect/cron.ts';

const minuteMs = 60_000;
const dayMinutes = 1440;
/** All times are in minutes since 1970. */
const start = Date.parse('2027-01-01T00:00Z') / minuteMs;
const yearMinutes = 365 * dayMinutes;

function createClock(timeZone) {
  const format = new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  return (time) => {
    const [, sign, hours, minutes] = /GMT(?:(.)(\d+):(\d+))?/.exec(format.format(time * minuteMs));
    return sign === undefined ? 0 : Number(`${sign}1`) * (hours * 60 + Number(minutes));
  };
}

/** Returns the wall time of each minute of the year. It asks for every minute only on a day with a change. */
function readWallTimes(zone) {
  const getOffset = createClock(zone);
  const walls = new Int32Array(yearMinutes);
  for (let day = 0; day < yearMinutes; day += dayMinutes) {
    const offset = getOffset(start + day);
    const isSteady = offset === getOffset(start + day + dayMinutes);
    for (let i = day; i < day + dayMinutes; i++)
      walls[i] = start + i + (isSteady ? offset : getOffset(start + i));
  }
  return walls;
}

/** Follows cron(8): a fixed time is due when the clocks first reach or pass it, and any other whenever they show it. */
function listExpected(walls, { expression, matches }) {
  const isFixed = !expression.split(' ', 2).join().includes('*');
  const times = [];
  for (let i = 1, reached = walls[0]; i < walls.length; i++) {
    let isDue = !isFixed && matches(walls[i]);
    while (isFixed && reached < walls[i]) isDue = matches(++reached) || isDue;
    if (isDue) times.push(start + i);
  }
  return times;
}

const toMinute = (wall) => wall % 60;
const toHour = (wall) => Math.floor(wall / 60) % 24;
const toWeekday = (wall) => (Math.floor(wall / dayMinutes) + 4) % 7;

/** Returns schedules with times in and around a change, which skips or repeats the wall times from `first` to `end`. */
function listSchedules(first, end) {
  const walls = [first - 1, first, Math.floor((first + end) / 2), end - 1, end, end + 1];
  const [hour, weekday] = [toHour(first), toWeekday(first)];
  const nextHour = (hour + 1) % 24;
  return [
    ...walls.map((wall) => [
      `${toMinute(wall)} ${toHour(wall)} * * *`,
      (time) => (time - wall) % dayMinutes === 0,
    ]),
    [
      `45 ${hour} * * ${weekday}`,
      (time) => toMinute(time) === 45 && toHour(time) === hour && toWeekday(time) === weekday,
    ],
    [
      `0,45 ${hour},${nextHour} * * *`,
      (time) => [0, 45].includes(toMinute(time)) && [hour, nextHour].includes(toHour(time)),
    ],
    [
      `45 ${hour % 12}-23/12 * * *`,
      (time) => toMinute(time) === 45 && toHour(time) % 12 === hour % 12,
    ],
    [`*/15 ${hour} * * *`, (time) => toMinute(time) % 15 === 0 && toHour(time) === hour],
    [`45 * * * ${weekday}`, (time) => toMinute(time) === 45 && toWeekday(time) === weekday],
  ].map(([expression, matches]) => ({ expression, matches }));
}

const zones = Intl.supportedValuesOf('timeZone').filter((zone) => {
  const getOffset = createClock(zone);
  const weeks = Array.from({ length: 53 }, (_, week) => getOffset(start + week * 7 * dayMinutes));
  return new Set(weeks).size > 1;
});

it('covers the zones with unusual changes', () => {
  const unusual = [
    'America/Santiago',
    'Antarctica/Troll',
    'Australia/Lord_Howe',
    'Pacific/Chatham',
  ];
  expect(zones).toEqual(expect.arrayContaining(unusual));
});

it.each(zones)('finds the due times of a year in %s', (zone) => {
  const walls = readWallTimes(zone);
  const changes = [];
  for (let i = 1; i < walls.length; i++) if (walls[i] !== walls[i - 1] + 1) changes.push(i);
  expect(changes).not.toEqual([]);
  const schedules = changes.flatMap((i) =>
    listSchedules(...[walls[i - 1] + 1, walls[i]].sort((a, b) => a - b)),
  );
  for (const schedule of new Map(schedules.map((one) => [one.expression, one])).values()) {
    const { expression } = schedule;
    const expected = listExpected(walls, schedule);
    const next = parseCron(expression, zone);
    const findNext = (time) => next(time * minuteMs) / minuteMs;
    const actual = [];
    for (let time = findNext(start); time < start + yearMinutes; time = findNext(time))
      actual.push(time);
    expect(actual, expression).toEqual(expected);

    // A process may also start at any moment. Going backwards keeps the last result from being reused.
    const moments = changes.flatMap((i) =>
      Array.from({ length: 27 }, (_, step) => start + i + 130 - 10 * step - 0.01 * (step % 2)),
    );
    expect(moments.map(findNext), expression).toEqual(
      moments.map((moment) => expected.find((time) => time > moment)),
    );
  }
});
