// Builds and updates elements. A string always becomes a text node, never HTML.

const SVG_TAGS = new Set(['svg', 'path', 'rect']);

export const byId = id => document.getElementById(id);

// Attributes and children that are `false` are left out. Lists of children are flattened.
export function el(tag, attributes, ...children) {
  const node = SVG_TAGS.has(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag)
                                 : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes))
    if (value !== false) node.setAttribute(name, value);
  node.append(...children.flat(Infinity).filter(child => child !== false));
  return node;
}

function update(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.nodeName !== wanted.nodeName || node.nodeType === Node.TEXT_NODE) {
    node.replaceWith(wanted);
    return;
  }
  for (const name of node.getAttributeNames())
    if (!wanted.hasAttribute(name)) node.removeAttribute(name);
  for (const {name, value} of wanted.attributes)
    if (node.getAttribute(name) !== value) node.setAttribute(name, value);
  updateChildren(node, wanted);
}

function updateChildren(node, wanted) {
  const before = [...node.childNodes], after = [...wanted.childNodes];
  after.forEach((child, i) => i < before.length ? update(before[i], child) : node.append(child));
  before.slice(after.length).forEach(child => child.remove());
}

// Sets the children of an element. Only differences are written, so the focus, the selection and
// the position of a screen reader survive.
export function show(id, ...children) {
  updateChildren(byId(id), el('div', {}, children));
}

export const quiet = (...text) => el('p', {class: 'quiet'}, text);

// `tone` is 'good', 'warn', 'bad' or 'off'.
export const badge = (tone, text) => el('span', {class: `badge ${tone}`}, text);

export const textColumn = (title, cell) => ({title, cell, align: false});
export const numberColumn = (title, cell) => ({title, cell, align: 'number'});

// The first column names the row. The frame takes the focus, so that keys can scroll it.
export function table(label, items, columns) {
  const row = item => el('tr', {}, columns.map((c, i) =>
    el(i === 0 ? 'th' : 'td', {scope: i === 0 && 'row', class: c.align}, c.cell(item))));
  return el('div', {class: 'frame', role: 'group', 'aria-label': label, tabindex: 0},
    el('table', {},
      el('thead', {}, el('tr', {}, columns.map(c => el('th', {scope: 'col', class: c.align}, c.title)))),
      el('tbody', {}, items.map(row))));
}
