// The sections of the page, except placement. Each is a function of the document /api/cluster.
import {bar, chart, fillBar, fillTone} from './charts.js';
import {badge, el, numberColumn, quiet, table, textColumn} from './dom.js';
import {UNKNOWN, bytes, count, duration, moment, number, percent, share} from './format.js';

const GROUP_TONES = {clean: 'good', recovering: 'off', degraded: 'warn', unavailable: 'bad'};

// Columns for items with a `load` of `cairn top --json`.
const loadColumn = (title, field, format) =>
  numberColumn(title, item => item.load ? format(item.load[field]) : UNKNOWN);
export const REQUEST_COLUMNS = [
  loadColumn('Requests/s', 'ops_per_sec', number),
  loadColumn('Latency', 'latency_ms', ms => `${ms.toFixed(2)} ms`),
];
export const DATA_COLUMNS = [
  loadColumn('Read/s', 'read_bytes_per_sec', bytes),
  loadColumn('Written/s', 'written_bytes_per_sec', bytes),
];
const VERSION_COLUMN = textColumn('Version', item => item.version ?? UNKNOWN);

// `status` and `top` list the metadata servers and the mounts in the same order.
const withLoad = (items, loads) => items.map((item, i) => ({...item, ...loads[i]}));
const figure = (...text) => el('p', {class: 'figure'}, text);

export function findings({status, advice}) {
  // Each clause is a text node, so a selected command stays selected while a time before it changes.
  const item = line => el('li', {}, line.split(/(?=; )/));
  const list = (label, classes, lines) => lines.length > 0 &&
    el('ul', {class: classes, 'aria-label': label, tabindex: 0}, lines.map(item));
  const up = status.osds.filter(osd => osd.up).length;
  return [
    quiet(`${number(up)} of ${count(status.osds.length, 'OSD')} up · ${count(status.pools.length, 'pool')} · `,
          count(status.clients.length, 'mount')),
    list('Problems', false, status.problems),
    list('Notices', 'quiet', [...status.notices, ...advice].map(line => `Notice: ${line}`)),
  ];
}

export const load = ({history}) => [
  chart('Read by mounts', history, 'read_bytes_per_sec', bytes),
  chart('Written by mounts', history, 'written_bytes_per_sec', bytes),
  chart('Metadata requests', history, 'mds_ops_per_sec', number),
  chart('OSD requests', history, 'osd_ops_per_sec', number),
];

export function capacity({status, df}) {
  const used = share(df.raw_bytes_used, df.raw_bytes_total);
  const groups = pool => Object.entries(GROUP_TONES).map(([state, tone]) =>
    pool.pgs[state] > 0 && [badge(tone, `${number(pool.pgs[state])} ${state}`), ' ']);
  return [
    figure(bytes(df.raw_bytes_used), el('span', {class: 'quiet'},
      ` of ${bytes(df.raw_bytes_total)} raw space used (${percent(used)}) · ${count(df.inodes, 'inode')}`)),
    bar(used, fillTone(used)),
    table('Pools', status.pools.map((pool, i) => ({...pool, ...df.pools[i]})), [
      textColumn('Pool', pool => pool.name),
      numberColumn('Data', pool => bytes(pool.bytes)),
      numberColumn('Free', pool => bytes(pool.bytes_free)),
      textColumn('Fill, with other pools', pool =>
        fillBar(share(pool.bytes_total - pool.bytes_free, pool.bytes_total))),
      textColumn('Redundancy', pool =>
        `${pool.redundancy}${pool.per_domain > 1 ? `, ${pool.per_domain} per` : ' by'} ${pool.failure_domain}`),
      textColumn('Class', pool => pool.ssd_copies ? `${pool.ssd_copies} on ssd, rest on hdd` : pool.class),
      textColumn('Compression', ({compression: {method, original_bytes, stored_bytes}}) =>
        original_bytes > stored_bytes ? `${method}, saves ${bytes(original_bytes - stored_bytes)}` : method),
      textColumn('Placement groups', groups),
    ]),
  ];
}

function progress(verb, left, most) {
  const done = share(most - left, most);
  return [figure(`${verb}, ${percent(done)}`), bar(done)];
}

function recovery({status, largest_backlog}) {
  const {chunks_left: chunks, bytes_left: left, bytes_per_sec: rate} = status.recovery;
  const groups = state => status.pools.reduce((sum, pool) => sum + pool.pgs[state], 0);
  const incomplete = groups('degraded') + groups('unavailable'), moving = groups('recovering');
  const rest = status.rebalance_paused ? 'Paused' : 'Idle';
  return [
    chunks === 0 ? figure(incomplete + moving > 0 ? 'Waiting' : rest) : [
      progress(incomplete > 0 ? 'Recovering' : 'Rebalancing', chunks, largest_backlog.chunks),
      quiet(`${count(chunks, 'chunk')} (${bytes(left)}) left`,
            rate > 0 && ` at ${bytes(rate)}/s, about ${duration(left / rate)}`),
    ],
    incomplete + moving === 0 && quiet('All placement groups are clean'),
    incomplete > 0 && quiet(`${count(incomplete, 'placement group')} without full redundancy`),
    moving > 0 && quiet(`${count(moving, 'placement group')} to move`),
    status.rebalance_paused && el('p', {}, 'Rebalancing is paused; continue with: cairn osd rebalance resume'),
  ];
}

function scrubs({status: {scrub}, largest_backlog}) {
  return [
    scrub.groups_left === 0 ? figure('Idle') : [
      progress('Scrubbing', scrub.groups_left, largest_backlog.scrub_groups),
      quiet(`${count(scrub.groups_left, 'placement group')} left`),
    ],
    quiet(`${count(scrub.errors_found, 'error')} found, ${number(scrub.errors_repaired)} repaired · oldest scrub: `,
          scrub.last_done ? moment(scrub.last_done) : 'never'),
    scrub.unrepairable > 0 && badge('bad', count(scrub.unrepairable, 'unrepairable chunk')),
  ];
}

export const work = cluster => [
  el('div', {class: 'card'}, el('h3', {}, 'Recovery and rebalancing'), recovery(cluster)),
  el('div', {class: 'card'}, el('h3', {}, 'Scrubs'), scrubs(cluster)),
];

function role(mds) {
  if (mds.role === 'down') return badge('bad', 'down');
  return mds.in_sync ? badge('good', mds.role) : badge('warn', `${mds.role}, not in sync`);
}

export function metadataServers({status, top}) {
  return table('Metadata servers', withLoad(status.mds, top.mds).sort((a, b) => a.id - b.id), [
    textColumn('MDS', mds => `mds.${mds.id}`),
    textColumn('Role', role),
    textColumn('Address', mds => mds.addr),
    ...REQUEST_COLUMNS,
    VERSION_COLUMN,
  ]);
}

export function mounts({status, top}) {
  if (status.clients.length === 0) return quiet('The cluster is not mounted.');
  return table('Mounts', withLoad(status.clients, top.mounts), [
    textColumn('Mount', mount => mount.mount),
    textColumn('Host', mount => mount.host),
    ...REQUEST_COLUMNS,
    ...DATA_COLUMNS,
    VERSION_COLUMN,
  ]);
}

const PHASE_TONES = {begin: 'warn', end: 'good', once: 'off'};

export function recentEvents({events}) {
  return [
    events.map(event => el('p', {}, moment(event.time), ' ',
      badge(PHASE_TONES[event.phase], event.phase === 'end' ? `${event.kind} ended` : event.kind), ' ', event.text)),
    quiet('For all events, run: cairn history'),
  ];
}
