// Charts and bars, as SVG. Their figures also appear as text, so screen readers skip the drawings.
import {el} from './dom.js';
import {UNKNOWN, percent} from './format.js';

const MINUTE_MS = 60_000;
const GAP_MS = 5000;
const NEARLY_FULL = 0.85, FULL = 0.95;

const drawing = (classes, ...shapes) =>
  el('svg', {class: classes, viewBox: '0 0 100 100', preserveAspectRatio: 'none', 'aria-hidden': true}, shapes);

export const fillTone = fraction => fraction >= FULL ? 'bad' : fraction >= NEARLY_FULL ? 'warn' : 'plain';

export const bar = (fraction, tone = 'plain') =>
  drawing(`bar ${tone}`, el('rect', {width: fraction * 100, height: 100}));

export const fillBar = fraction =>
  el('span', {class: 'fill'}, bar(fraction, fillTone(fraction)), percent(fraction));

// A small vessel that fills from the bottom.
export const gauge = (fraction, tone, crossed) =>
  drawing(`gauge ${tone}`, crossed ? el('path', {d: 'M25,35L75,65M75,35L25,65'})
                                   : el('rect', {y: 100 - fraction * 100, width: 100, height: 100}));

// Splits the samples where some are missing, so that no line crosses an outage.
function unbrokenRuns(samples) {
  const runs = [];
  samples.forEach((sample, i) => {
    if (i === 0 || samples[i - 1].age_ms - sample.age_ms > GAP_MS) runs.push([]);
    runs.at(-1).push(sample);
  });
  return runs;
}

export function chart(title, history, field, format) {
  const known = history.filter(sample => sample[field] !== null);
  const peak = Math.max(0, ...known.map(sample => sample[field]));
  const minutes = Math.max(1, Math.ceil(history[0].age_ms / MINUTE_MS));
  const x = sample => (100 - 100 * sample.age_ms / (minutes * MINUTE_MS)).toFixed(2);
  const y = sample => (98 - 94 * sample[field] / (peak || 1)).toFixed(2);
  const shapes = unbrokenRuns(known).map(run => {
    const line = 'M' + run.map(sample => `${x(sample)},${y(sample)}`).join('L');
    return [el('path', {class: 'area', d: `${line}V100H${x(run[0])}Z`}), el('path', {class: 'line', d: line})];
  });
  const now = history.at(-1)[field];
  return el('div', {class: 'card'},
    el('h3', {}, title),
    el('p', {class: 'figure'}, now === null ? UNKNOWN : `${format(now)}/s`),
    drawing('chart', shapes),
    el('p', {class: 'quiet axis'}, el('span', {}, `${minutes} min `), el('span', {}, `peak ${format(peak)}/s`)));
}
