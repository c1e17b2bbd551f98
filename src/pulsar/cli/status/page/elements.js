'use strict';
const EVERY_MS = 2000;
const TIMEOUT_MS = 10_000;
const RING = 0x10000;
// The status of many topics is large, and the thread that replicates has to write it.
const MS_PER_TOPIC = 5;
const HISTORY_MS = 15 * 60_000;
const PROBLEMS_OF_CODE = 3;
const ROWS = 100;
// With more topics, the healthy ones share a line.
const FEW_TOPICS = 10;

// Creates an element. The security policy forbids style attributes, so `style` is set through the DOM.
function el(name, attributes, ...children) {
  const element = name === 'svg' || name === 'path' ? document.createElementNS('http://www.w3.org/2000/svg', name) : document.createElement(name);
  for (const [key, value] of Object.entries(attributes ?? {})) {
    if (value === undefined || value === false) continue;
    if (key === 'style') for (const [property, setting] of Object.entries(value)) element.style.setProperty(property, setting);
    else element.setAttribute(key, value === true ? '' : value);
  }
  element.append(...children.flat(2).filter((child) => child !== undefined && child !== null));
  return element;
}

// Changes only the elements that differ, to keep the focus, the scroll position and the selection.
function patch(shown, wanted) {
  const wantedNodes = [...wanted.childNodes];
  wantedNodes.forEach((node, i) => {
    const old = shown.childNodes[i];
    if (old === undefined) shown.append(node);
    else if (old.nodeName !== node.nodeName || old.dataset?.key !== node.dataset?.key) old.replaceWith(node);
    else if (node.nodeType === Node.TEXT_NODE) {
      if (old.data !== node.data) old.data = node.data;
    } else {
      patchAttributes(old, node);
      patch(old, node);
    }
  });
  while (shown.childNodes.length > wantedNodes.length) shown.lastChild.remove();
}

function patchAttributes(shown, wanted) {
  const names = new Set([...shown.getAttributeNames(), ...wanted.getAttributeNames()]);
  if (names.delete('style') && shown.style.cssText !== wanted.style.cssText) shown.style.cssText = wanted.style.cssText;
  for (const name of names) {
    const value = wanted.getAttribute(name);
    if (value === null) shown.removeAttribute(name);
    else if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
}
