// Keeps the parts of the page up to date, and knows how old each one is. One timer drives all feeds, so a feed shows
// its age even while its request hangs.

import { duration } from "./view.js";

const TICK_MILLISECONDS = 250;

const feeds = new Set();
const timer = setInterval(tick, TICK_MILLISECONDS);
let pausedAt = null;

export const isPaused = () => pausedAt !== null;

export function togglePause() {
    pausedAt = isPaused() ? null : Date.now();
    tick();
}

/** Stops all feeds for good, and discards the responses that are still on their way. */
export function stopFeeds() {
    clearInterval(timer);
    feeds.clear();
}

function tick() {
    for (const feed of feeds) feed.tick();
}

/** Repeats one request while the page is visible and not paused. The first request also runs during a pause. */
export class Feed {
    /** The failure of the latest request, or null. */
    error = null;

    #source;
    #updatedAt = null;
    #pendingSince = null;
    #dueAt = 0;

    /**
     * @param source.load Sends the request.
     * @param source.show Shows a response. It returns false if it has ignored the response.
     * @param source.showState Shows the feed's age and error. It is called on every tick and after every request.
     * @param source.interval The milliseconds between a response and the next request.
     * @param source.patience The milliseconds after which a response is late.
     */
    constructor(source) {
        this.#source = source;
    }

    /** Whether the pending request is late. */
    get isStalled() {
        return this.#pendingSince !== null && Date.now() - this.#pendingSince > this.#source.patience;
    }

    /** Whether an update has failed or is late. A pause neither causes nor ends this state. */
    get isOutdated() {
        return this.error !== null || this.#isOldAt(pausedAt ?? Date.now());
    }

    /** The age of the shown data in words, or an empty string if the data is current. */
    get ageNote() {
        if (!this.#isOldAt(Date.now())) return "";
        return `Last updated ${duration(Math.round((Date.now() - this.#updatedAt) / 1000))} ago`;
    }

    start() {
        feeds.add(this);
        this.#refresh({ isFirst: true });
    }

    stop() {
        feeds.delete(this);
    }

    tick() {
        const isDue = this.#pendingSince === null && performance.now() >= this.#dueAt;
        if (isDue && !isPaused() && !document.hidden) this.#refresh({ isFirst: false });
        this.#source.showState(this);
    }

    #isOldAt(time) {
        return this.#updatedAt !== null && time - this.#updatedAt > this.#source.interval + this.#source.patience;
    }

    async #refresh({ isFirst }) {
        const isWanted = () => feeds.has(this) && (isFirst || !isPaused());
        this.#pendingSince = Date.now();
        try {
            const response = await this.#source.load();
            if (isWanted()) {
                if (this.#source.show(response) !== false) this.#updatedAt = Date.now();
                this.error = null;
            }
        } catch (error) {
            if (isWanted()) this.error = error;
        }

        this.#pendingSince = null;
        this.#dueAt = performance.now() + this.#source.interval;
        if (feeds.has(this)) this.#source.showState(this);
    }
}
