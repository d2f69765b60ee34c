"use strict";
// Reading and zooming the charts. Everything that is shown stands on the page already; this moves it.
(() => {
  const SVG = "http://www.w3.org/2000/svg";
  const read = (id) => JSON.parse(document.getElementById(id).textContent);
  const log = read("log");
  const minus = (n) => (n < 0 ? "\u2212" + -n : String(n));
  const timeOf = (index) => {
    const found = log.times.findLast(([at]) => at <= index);
    return found ? new Date(found[1] * 1000).toISOString().replace("T", " ") : "";
  };
  const clock = (index) => (log.days ? timeOf(index).slice(5, 16) : timeOf(index).slice(11, 19));

  class Chart {
    constructor(figure) {
      this.data = read("track-" + figure.dataset.track);
      this.low = Number(figure.dataset.low);
      this.first = [Number(figure.dataset.from), Number(figure.dataset.to)];
      this.names = [...figure.querySelectorAll(".lane-name")].map((name) => name.textContent);
      this.area = figure.querySelector("svg.area");
      this.ticks = figure.querySelector("g.ticks");
      this.readout = figure.querySelector(".readout");
      this.shown = figure.querySelector(".shown");
      this.button = figure.querySelector("button");
      this.cross = this.add(this.area, "line", { class: "cross", y1: 0, y2: this.ticks.dataset.top, visibility: "hidden" });
      this.button.addEventListener("click", () => this.zoom(...this.first));
      this.area.addEventListener("dblclick", () => this.zoom(...this.first));
      this.listen();
      this.zoom(...this.first);
    }

    add(parent, name, attributes, text) {
      const element = document.createElementNS(SVG, name);
      for (const key in attributes) element.setAttribute(key, attributes[key]);
      element.textContent = text || "";
      parent.append(element);
      return element;
    }

    x(index) {
      return ((index - this.from) / (this.to - this.from + 1)) * 100;
    }

    indexAt(event) {
      const box = this.area.getBoundingClientRect();
      const share = Math.min(1, Math.max(0, (event.clientX - box.left) / box.width));
      return Math.min(this.to, Math.floor(this.from + share * (this.to - this.from + 1)));
    }

    // The counts at an index, and the entry that made them so.
    tell(index) {
      const { data, cross } = this;
      const place = data.index.findLastIndex((at) => at <= index);
      for (const end of ["x1", "x2"]) cross.setAttribute(end, this.x(index) + "%");
      cross.setAttribute("visibility", "visible");
      const head = timeOf(index).slice(0, 19) + " entry " + index;
      const counts = place < 0 ? [null] : data.counts.slice(3 * place, 3 * place + 3);
      const values = counts[0] === null ? "no known counts" : this.names.map((name, i) => name + " " + minus(counts[i])).join(", ");
      const entry = place < 0 ? "" : data.names[data.entry[place]];
      const child = place < 0 || data.child[place] < 0 ? "" : ", " + data.names[data.child[place]];
      const since = place < 0 ? "" : ", since entry " + data.index[place] + " (" + entry + ")";
      this.readout.textContent = data.index[place] === index ? head + ", " + entry + ": " + values + child : head + ": " + values + since;
    }

    zoom(from, to) {
      const least = Math.min(10, this.first[1] - this.first[0]);
      this.from = Math.min(from, this.first[1] - least);
      this.to = Math.max(to, this.from + least);
      this.button.hidden = this.from === this.first[0] && this.to === this.first[1];
      this.draw();
    }

    draw() {
      for (const lane of this.area.querySelectorAll("svg.lane")) {
        const box = lane.viewBox.baseVal;
        lane.setAttribute("viewBox", [this.from - this.low, box.y, this.to - this.from + 1, box.height].join(" "));
      }
      this.area.querySelectorAll("[data-i]").forEach((mark) => this.move(mark));
      this.drawTicks();
      this.declutter();
      this.shown.textContent = this.from + " to " + this.to;
      this.cross.setAttribute("visibility", "hidden");
    }

    move(mark) {
      const begin = Number(mark.dataset.i), end = mark.dataset.j ? Number(mark.dataset.j) : Infinity;
      const clamp = (x) => Math.min(100, Math.max(0, x));
      const left = clamp(this.x(begin));
      let shown = begin >= this.from && begin <= this.to;
      if (mark.tagName === "line") {
        mark.setAttribute("x1", left + "%");
        mark.setAttribute("x2", left + "%");
      } else {
        mark.setAttribute("x", left + "%");
        if (mark.tagName === "rect" || mark.dataset.j) shown = end > this.from && begin <= this.to;
        if (mark.tagName === "rect") mark.setAttribute("width", Math.max(mark.classList.contains("wrong") ? 0.15 : 0, clamp(this.x(end)) - left) + "%");
      }
      mark.setAttribute("visibility", shown ? "visible" : "hidden");
    }

    drawTicks() {
      const top = Number(this.ticks.dataset.top);
      const most = Math.max(2, Math.floor(this.area.getBoundingClientRect().width / (log.days ? 75 : 60)));
      const span = this.to - this.from;
      let step = 1;
      for (let i = 0; span / step >= most; i++) step = [1, 2, 5][i % 3] * 10 ** Math.floor(i / 3);
      this.ticks.replaceChildren();
      for (let tick = Math.ceil(this.from / step) * step; tick <= this.to; tick += step) {
        const x = this.x(tick);
        if (x <= 4 || x >= 96) continue;
        this.add(this.ticks, "line", { class: "tick", x1: x + "%", x2: x + "%", y1: top, y2: top + 4 });
        this.add(this.ticks, "text", { class: "tick", x: x + "%", y: top + 16 }, tick);
        this.add(this.ticks, "text", { class: "tick", x: x + "%", y: top + 30 }, clock(tick));
      }
    }

    // Hides labels that would run into the one before them.
    declutter() {
      const width = this.area.getBoundingClientRect().width;
      if (width === 0) return;
      for (const row of ["terms", "pins", "events"]) {
        let free = -Infinity;
        for (const text of this.area.querySelectorAll('text[data-row="' + row + '"]')) {
          if (text.getAttribute("visibility") === "hidden") continue;
          const at = (parseFloat(text.getAttribute("x")) / 100) * width;
          const long = text.getComputedTextLength() + 10;
          let turned = false;
          if (row !== "terms") {
            turned = at + long > width;
            text.setAttribute("text-anchor", turned ? "end" : "start");
            text.setAttribute("dx", turned ? "-5" : "5");
          }
          const end = row === "terms" ? (Math.min(100, this.x(Number(text.dataset.j))) / 100) * width : width;
          const left = turned ? at - long : at;
          const fits = left >= free && left >= 0 && (turned || at + long <= end + 1);
          text.setAttribute("visibility", fits ? "visible" : "hidden");
          if (fits) free = left + long;
        }
      }
    }

    listen() {
      let pressed = null, box = null;
      this.area.addEventListener("pointermove", (event) => {
        const index = this.indexAt(event);
        if (pressed !== null) {
          box.setAttribute("x", this.x(Math.min(pressed, index)) + "%");
          box.setAttribute("width", this.x(Math.max(pressed, index) + 1) - this.x(Math.min(pressed, index)) + "%");
        }
        // A change that is only a few pixels away is what was meant.
        const near = ((this.to - this.from + 1) / this.area.getBoundingClientRect().width) * 4;
        const around = this.data.index.filter((at) => Math.abs(at - index) <= near);
        this.tell(around.sort((a, b) => Math.abs(a - index) - Math.abs(b - index))[0] ?? index);
      });
      this.area.addEventListener("pointerleave", () => {
        this.cross.setAttribute("visibility", "hidden");
        this.readout.textContent = "";
      });
      this.area.addEventListener("pointerdown", (event) => {
        if (event.button !== 0) return;
        pressed = this.indexAt(event);
        this.area.setPointerCapture(event.pointerId);
        box = this.add(this.area, "rect", { class: "select", y: 0, width: 0, height: this.cross.getAttribute("y2") });
      });
      const release = (event) => {
        if (pressed === null) return;
        const [from, to] = [pressed, this.indexAt(event)].sort((a, b) => a - b);
        pressed = null;
        box.remove();
        if (event.type === "pointerup" && this.x(to) - this.x(from) > 1) this.zoom(from, to);
      };
      this.area.addEventListener("pointerup", release);
      this.area.addEventListener("pointercancel", release);
    }
  }

  const charts = [...document.querySelectorAll("figure.chart")].map((figure) => new Chart(figure));
  if (charts.length) charts[0].readout.textContent = "Point at a chart to read its counts; drag to zoom in.";
  const redraw = () => requestAnimationFrame(() => charts.forEach((chart) => chart.draw()));
  addEventListener("resize", redraw);
  document.querySelectorAll("details").forEach((details) => details.addEventListener("toggle", redraw));
  // Browsers that do not unfold what a link points to.
  const unfold = () => {
    for (let part = document.getElementById(location.hash.slice(1)); part; part = part.parentElement) if (part.tagName === "DETAILS") part.open = true;
  };
  addEventListener("hashchange", unfold);
  // A second click on a link changes no address, but its target may have been folded again.
  addEventListener("click", (event) => {
    if (event.target.closest("a")?.hash === location.hash) unfold();
  });
  // Paper cannot be unfolded. The style sheet does the same for browsers that support it.
  let folded = [];
  addEventListener("beforeprint", () => {
    folded = [...document.querySelectorAll("details:not([open])")];
    for (const details of folded) details.open = true;
    for (const chart of charts) chart.draw();
  });
  addEventListener("afterprint", () => {
    for (const details of folded) details.open = false;
  });
  unfold();
})();
