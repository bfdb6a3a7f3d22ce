// Shows the scenes of one or more films at the time of a slider, which counts in ms.
customElements.define("cluster-player", class extends HTMLElement {
  /** Playing takes at most this many ms, however long the run is. */
  static PLAYING_MAX = 10000;

  connectedCallback() {
    [this.button, this.slider, this.clock] = this.querySelector(".controls").children;
    this.button.onclick = () => this.frame ? this.pause() : this.play(this.time < this.end ? this.time : 0);
    this.slider.oninput = () => { this.pause(); this.show(this.time); };
    this.show(this.time);
  }
  disconnectedCallback() { this.pause(); }

  get time() { return this.slider.valueAsNumber; }
  get end() { return Number(this.slider.max); }

  show(time) {
    this.slider.value = time;
    this.clock.value = (this.time / 1000).toFixed(2) + " s";
    for (const film of this.querySelectorAll("figure")) {
      const scene = [...film.querySelectorAll("template")].findLast((each) => each.dataset.at <= this.time);
      if (scene === film.scene) continue;
      film.scene = scene;
      film.firstElementChild.replaceChildren(scene.content.cloneNode(true));
      film.dispatchEvent(new Event("scene", { bubbles: true }));
    }
  }

  play(from) {
    const start = performance.now(), speed = Math.max(1, (this.end - from) / this.constructor.PLAYING_MAX);
    const step = () => {
      this.show(from + (performance.now() - start) * speed);
      if (this.time < this.end) this.frame = requestAnimationFrame(step); else this.pause();
    };
    this.button.textContent = "Pause";
    step();
  }

  pause() {
    cancelAnimationFrame(this.frame);
    this.frame = 0;
    this.button.textContent = "Play";
  }
});
