// Exports a diagram as an SVG file that needs no style sheet, because the styles become attributes.

const looks = ['fill', 'fill-opacity', 'stroke', 'stroke-width', 'stroke-opacity', 'stroke-dasharray', 'stroke-linecap', 'opacity', 'font-family', 'font-size', 'font-weight'];

/** Makes the text of an SVG file that looks like the diagram on the page. */
export function toSvgFile(diagram, title) {
  const copy = diagram.cloneNode(true);
  const originals = diagram.querySelectorAll('*');
  copy.querySelectorAll('*').forEach((node, index) => {
    if (node.tagName === 'title') return;
    const style = getComputedStyle(originals[index]);
    for (const name of looks) {
      const value = style.getPropertyValue(name);
      if (value !== '' && value !== 'none' || name === 'fill') node.setAttribute(name, value);
    }

    node.removeAttribute('class');
  });
  copy.querySelector('g[transform]')?.removeAttribute('transform'); // moves the replicas' names in a scrolled diagram back to the left
  const namespace = 'http://www.w3.org/2000/svg';
  const ground = document.createElementNS(namespace, 'rect');
  ground.setAttribute('width', '100%');
  ground.setAttribute('height', '100%');
  ground.setAttribute('fill', getComputedStyle(diagram.closest('.panel')).backgroundColor);
  const name = document.createElementNS(namespace, 'title');
  name.textContent = title;
  copy.prepend(name, ground);
  copy.removeAttribute('class');
  return `<?xml version="1.0" encoding="UTF-8"?>\n${new XMLSerializer().serializeToString(copy)}\n`;
}
