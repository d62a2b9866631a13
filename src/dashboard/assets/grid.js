// Lets the arrow keys, Home and End move between the cells of the grid of the past 90 days.

/**
 * @param {Element} cell
 * @returns {Element[]} The cells of its row that have a time.
 */
function cellsBeside(cell) {
  return [...(cell.parentElement?.querySelectorAll("[data-cell]") ?? [])];
}

/**
 * @param {Element} cell
 * @param {Element | null | undefined} row
 * @returns {Element | undefined} The cell of `row` that is nearest to the day of `cell`.
 */
function nearestIn(cell, row) {
  /** @param {Element} one */
  const column = (one) => [...(one.parentElement?.children ?? [])].indexOf(one);
  /** @param {Element} other */
  const distance = (other) => Math.abs(column(other) - column(cell));
  return [...(row?.querySelectorAll("[data-cell]") ?? [])].toSorted((a, b) => distance(a) - distance(b))[0];
}

/**
 * @param {Element} cell The focused cell.
 * @returns {Record<string, Element | undefined>} The cell to which each key leads.
 */
export function targetsOfCell(cell) {
  const cells = cellsBeside(cell);
  const index = cells.indexOf(cell);
  return {
    ArrowLeft: cells[index - 1],
    ArrowRight: cells[index + 1],
    ArrowUp: nearestIn(cell, cell.parentElement?.previousElementSibling),
    ArrowDown: nearestIn(cell, cell.parentElement?.nextElementSibling),
    Home: cells.at(0),
    End: cells.at(-1),
  };
}
