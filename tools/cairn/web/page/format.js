// Numbers and times as text.

export const UNKNOWN = '–';

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB', 'EiB'];
const WHOLE = new Intl.NumberFormat('en', {maximumFractionDigits: 0});

export const number = n => WHOLE.format(n);
export const count = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`;
export const share = (part, whole) => whole > 0 ? Math.min(part / whole, 1) : 0;
export const percent = fraction => `${Math.floor(fraction * 100)} %`;
export const moment = time => new Date(time).toLocaleString([], {dateStyle: 'medium', timeStyle: 'medium'});

export function bytes(n) {
  let unit = 0;
  for (; n >= 1024 && unit < UNITS.length - 1; ++unit) n /= 1024;
  return `${n.toFixed(unit === 0 || n >= 100 ? 0 : 1)} ${UNITS[unit]}`;
}

export function duration(seconds) {
  if (seconds < 120) return `${Math.ceil(seconds)} s`;
  if (seconds < 7200) return `${Math.round(seconds / 60)} min`;
  return `${number(seconds / 3600)} h`;
}
