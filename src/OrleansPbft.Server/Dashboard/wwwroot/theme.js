// Sets the colour theme and the font size before the first paint. This script is not a module, because a module would
// run later and the page would flash.
(() => {
  const root = document.documentElement;
  const wanted = localStorage.getItem('pbft.theme');
  if (wanted === 'light' || wanted === 'dark') root.dataset.theme = wanted;
  if (localStorage.getItem('pbft.large') === 'true') root.dataset.large = '';
})();
