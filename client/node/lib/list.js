// SPDX-License-Identifier: MIT
// A linked list, for entries that come and go with each request and need no key. It is much faster than a Set.
"use strict";

/** @template V */
class Entry {
    /** @type {Entry<V>} An entry that is in no list is its own neighbour, so it keeps no other entry alive. */
    previous = this;
    /** @type {Entry<V>} */
    next = this;

    /** @param {V} value */
    constructor(value) {
        this.value = value;
    }

    /** Returns false if the entry was removed before. */
    remove() {
        const { previous, next } = this;
        previous.next = next;
        next.previous = previous;
        this.previous = this;
        this.next = this;
        return next !== this;
    }
}

/** @template V */
class List {
    #end = new Entry(/** @type {V} */ (undefined));

    get isEmpty() {
        return this.#end.next === this.#end;
    }

    /** @param {V} value */
    add(value) {
        const entry = new Entry(value);
        entry.previous = this.#end.previous;
        entry.next = this.#end;
        entry.previous.next = entry;
        this.#end.previous = entry;
        return entry;
    }

    /** @param {(value: V) => boolean} isWanted */
    find(isWanted) {
        let entry = this.#end.next;
        while (entry !== this.#end && !isWanted(entry.value)) {
            entry = entry.next;
        }
        return entry === this.#end ? undefined : entry.value;
    }

    /** Returns a copy, oldest first. */
    entries() {
        const entries = [];
        for (let entry = this.#end.next; entry !== this.#end; entry = entry.next) {
            entries.push(entry);
        }
        return entries;
    }
}

exports.List = List;
