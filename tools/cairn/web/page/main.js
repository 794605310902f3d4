// Fetches the cluster's state. Shows either current figures, or the reason why there are none.
import {byId, el, quiet, show} from './dom.js';
import {count, moment} from './format.js';
import {showPlacement} from './placement.js';
import * as sections from './sections.js';

const INTERVAL_MS = 2000, TIMEOUT_MS = 5000, CURRENT_MS = 8000;
const VERDICTS = {ok: ['good', 'Healthy'], degraded: ['warn', 'Degraded'], unavailable: ['bad', 'Unavailable']};

let token = '';
let shownAt = null;  // when figures last arrived, by the browser's clock
let fetching = false;

function showVerdict(tone, verdict, details) {
  byId('health').className = `card ${tone}`;
  document.title = `${verdict} · Cairn`;
  show('verdict', verdict);
  show('findings', details);
}

function showCluster(cluster) {
  const {health, problems, epoch, cluster: id} = cluster.status;
  const [tone, verdict] = health === 'ok' && problems.length > 0
    ? ['warn', `Working, with ${count(problems.length, 'problem')}`]
    : VERDICTS[health] ?? ['warn', health];
  showVerdict(tone, verdict, sections.findings(cluster));
  show('load', sections.load(cluster));
  show('capacity', sections.capacity(cluster));
  show('work', sections.work(cluster));
  show('mds', sections.metadataServers(cluster));
  showPlacement(cluster);
  show('mounts', sections.mounts(cluster));
  show('events', sections.recentEvents(cluster));
  show('identity', `Cluster ${id} · map epoch ${epoch}`);
  show('updated', `Updated ${moment(cluster.time)}`);
  byId('cluster').hidden = false;
  shownAt = Date.now();
}

function showNoFigures(tone, verdict, ...details) {
  byId('cluster').hidden = true;
  show('updated');
  showVerdict(tone, verdict, details);
}

function showOutage(verdict, reason, lastTime) {
  showNoFigures('bad', verdict, el('p', {}, reason),
    quiet(lastTime !== null && `The last figures, of ${moment(lastTime)}, are hidden. `, 'The page keeps trying.'));
}

function askForToken() {
  showNoFigures('off', token ? 'The token is wrong' : 'This page needs a token',
    quiet('The token is in the file that was given to cairn web with --token.'));
  byId('login').hidden = false;
  byId('token').focus();
}

async function refresh() {
  if (fetching || !byId('login').hidden) return;
  fetching = true;
  try {
    const reply = await fetch('api/cluster', {
      headers: token ? {Authorization: `Bearer ${token}`} : {},
      signal: AbortSignal.timeout(TIMEOUT_MS),
    });
    if (reply.status === 401) {
      askForToken();
      return;
    }
    const body = await reply.json();
    if (reply.ok) showCluster(body);
    else showOutage('No status from the metadata server', body.error, body.time);
  } catch (error) {
    console.error(error);
    showOutage('cairn web does not answer',
      `The cluster may still be working. Check that cairn web runs at ${location.host} and can be reached.`, shownAt);
  } finally {
    fetching = false;
  }
}

// Timers stop while the machine sleeps, and slow down in a background tab.
function tick() {
  if (!document.hidden && !byId('cluster').hidden && Date.now() - shownAt > CURRENT_MS)
    showNoFigures('off', 'Updating…');
  refresh();
}

byId('login').addEventListener('submit', event => {
  event.preventDefault();
  token = byId('token').value.trim();
  byId('login').reset();
  byId('login').hidden = true;
  refresh();
});
document.addEventListener('visibilitychange', tick);
setInterval(tick, INTERVAL_MS);
tick();
