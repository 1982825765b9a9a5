// A canvas of equal, numbered cells. 16,384 elements would be too slow to refresh.

const HEIGHT = 260; // CSS pixels that the grid aims for
const MAX_CELL_HEIGHT = 64;
const MIN_MARK = 10;
const MARGIN = 2;

export class Grid {
  /** Sizes and clears the canvas. @param {HTMLCanvasElement} canvas @param {number[]} order the cells in reading order */
  constructor(canvas, order) {
    const cells = order.length;
    const width = Math.max(canvas.clientWidth - 2 * MARGIN, 1);
    this.order = order;
    this.positions = new Uint32Array(cells);
    order.forEach((cell, position) => (this.positions[cell] = position));
    this.columns = Math.min(cells, 2 ** Math.max(0, Math.round(Math.log2((cells * width) / HEIGHT) / 2)));
    const rows = Math.ceil(cells / this.columns);
    this.cellWidth = width / this.columns;
    this.cellHeight = Math.min(Math.round(HEIGHT / rows), Math.ceil(this.cellWidth * 1.1), MAX_CELL_HEIGHT);
    this.gap = Math.min(3, Math.floor(Math.min(this.cellWidth, this.cellHeight) / 7));
    canvas.width = Math.round(canvas.clientWidth * devicePixelRatio);
    canvas.height = Math.round((rows * this.cellHeight + 2 * MARGIN) * devicePixelRatio);
    this.context = /** @type {CanvasRenderingContext2D} */ (canvas.getContext("2d"));
    this.context.scale(devicePixelRatio, devicePixelRatio);
    this.context.strokeStyle = this.ink = getComputedStyle(canvas).color;
  }

  /** Returns the cell at a position, or -1. @param {number} x @param {number} y */
  cellAt(x, y) {
    const column = Math.floor((x - MARGIN) / this.cellWidth);
    const position = Math.floor((y - MARGIN) / this.cellHeight) * this.columns + column;
    return column >= 0 && column < this.columns ? (this.order[position] ?? -1) : -1;
  }

  /** Returns x, y, width and height on device pixels, so that no seams show. @param {number} cell */
  box(cell) {
    /** @param {number} v */
    const snap = (v) => Math.round((v + MARGIN) * devicePixelRatio) / devicePixelRatio;
    const x = (this.positions[cell] % this.columns) * this.cellWidth;
    const y = Math.floor(this.positions[cell] / this.columns) * this.cellHeight;
    return [snap(x), snap(y), snap(x + this.cellWidth - this.gap) - snap(x), snap(y + this.cellHeight - this.gap) - snap(y)];
  }

  /** Fills a part of a cell, from the left. @param {number} cell @param {string} colour */
  paint(cell, colour, part = 1) {
    const [x, y, width, height] = this.box(cell);
    this.context.fillStyle = colour;
    if (this.gap === 0) {
      this.context.fillRect(x, y, width * part, height);
      return;
    }
    this.context.beginPath();
    this.context.roundRect(x, y, width * part, height, this.gap);
    this.context.fill();
  }

  /** Draws a frame or a ring that is visible however small the cell. @param {number} cell @param {"frame" | "ring"} shape */
  mark(cell, shape) {
    const [x, y, width, height] = this.box(cell);
    const [w, h] = shape === "ring" ? [MIN_MARK, MIN_MARK] : [Math.max(width, MIN_MARK), Math.max(height, MIN_MARK)];
    this.context.lineWidth = shape === "ring" ? 2.5 : 1.5;
    this.context.beginPath();
    this.context.roundRect(x + (width - w) / 2, y + (height - h) / 2, w, h, shape === "ring" ? w : this.gap);
    this.context.stroke();
  }
}
