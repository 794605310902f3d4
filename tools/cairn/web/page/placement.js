// The hosts and their OSDs. A host is one line, which opens into a table.
import {fillBar, fillTone, gauge} from './charts.js';
import {badge, byId, el, numberColumn, show, table, textColumn} from './dom.js';
import {bytes, count, number, percent, share} from './format.js';
import {DATA_COLUMNS, REQUEST_COLUMNS} from './sections.js';

const MOST_OPEN_OSDS = 12;  // with more, the hosts start closed
const NAME_ORDER = new Intl.Collator('en', {numeric: true});
// The reasons for which an OSD needs attention, from the worst.
const TROUBLES = [
  {text: 'down', tone: 'bad', has: osd => !osd.up},
  {text: 'nearly full', tone: 'warn', has: osd => osd.up && fillTone(osd.fill) !== 'plain'},
  {text: 'with bad blocks', tone: 'warn', has: osd => osd.bad_blocks > 0},
  {text: 'out', tone: 'off', has: osd => osd.up && !osd.in},
];
const COLUMNS = [
  textColumn('OSD', osd => osd.name),
  textColumn('State', osd => badge(!osd.up ? 'bad' : osd.in ? 'good' : 'off', osd.state)),
  textColumn('Class', osd => osd.class),
  textColumn('Fill', osd => fillBar(osd.fill)),
  numberColumn('Size', osd => bytes(osd.bytes_total)),
  ...REQUEST_COLUMNS,
  ...DATA_COLUMNS,
  numberColumn('Bad blocks', osd => number(osd.bad_blocks)),
];

let allOsds = [];
const opened = new Map();  // the viewer's choices, by host

const worstTrouble = osd => TROUBLES.find(trouble => trouble.has(osd));

function passesFilters(osd) {
  const words = byId('filter').value.toLowerCase().split(/\s+/);
  const text = `${osd.host} ${osd.name} ${osd.class} ${osd.state}`.toLowerCase();
  return words.every(word => text.includes(word)) && (!byId('troubled').checked || worstTrouble(osd));
}

function host(name, osds, open) {
  const sum = field => osds.reduce((total, osd) => total + osd[field], 0);
  const classes = [...new Set(osds.map(osd => osd.class))].sort().join(' + ');
  const troubles = TROUBLES.map(({text, tone, has}) =>
    osds.some(has) && [' ', badge(tone, `${osds.filter(has).length} ${text}`)]);
  const gauges = osds.map(osd =>
    el('span', {title: `${osd.name}: ${osd.class}, ${osd.state}, ${percent(osd.fill)}`},
      gauge(osd.fill, worstTrouble(osd)?.tone ?? 'plain', !osd.up)));
  return el('div', {class: 'host'},
    el('button', {value: name, 'aria-expanded': String(open)},
      el('span', {class: 'name'}, el('strong', {}, name), troubles),
      el('span', {class: 'gauges', 'aria-hidden': true}, gauges),
      el('span', {class: 'quiet'},
        `${count(osds.length, 'OSD')} · ${classes} · ${bytes(sum('bytes_used'))} of ${bytes(sum('bytes_total'))}`)),
    open && table(`OSDs of ${name}`, osds, COLUMNS));
}

function draw() {
  const shown = allOsds.filter(passesFilters);
  const hosts = new Map(shown.map(osd => [osd.host, []]));
  for (const osd of shown) hosts.get(osd.host).push(osd);
  show('osd-count', shown.length < allOsds.length && `${number(shown.length)} of `,
       `${count(allOsds.length, 'OSD')} on ${count(hosts.size, 'host')}`);
  show('hosts', [...hosts.keys()].sort(NAME_ORDER.compare).map(name =>
    host(name, hosts.get(name), opened.get(name) ?? shown.length <= MOST_OPEN_OSDS)));
}

export function showPlacement({status, top, osd_states}) {
  const loads = new Map(top.osds.map(osd => [osd.id, osd.load]));
  allOsds = status.osds.map(osd => ({
    ...osd,
    name: `osd.${osd.id}`,
    state: osd_states[osd.id],
    fill: share(osd.bytes_used, osd.bytes_total),
    load: loads.get(osd.id),
  }));
  draw();
}

byId('filters').addEventListener('input', draw);
byId('hosts').addEventListener('click', event => {
  const button = event.target.closest('button');
  if (!button) return;
  opened.set(button.value, button.getAttribute('aria-expanded') !== 'true');
  draw();
});
