import { describe, expect, it } from 'vitest'
import { AclTable } from '../../src/protocols/zookeeper/tree/acl-table.ts'
import { OPEN_ACL } from '../../src/protocols/zookeeper/wire/acl.ts'
import { EVENT_TYPE } from '../../src/protocols/zookeeper/wire/watch-event.ts'
import { Events } from '../../src/server/coordination/core/serving/events.ts'
import type { SessionOwner } from '../../src/server/coordination/core/serving/session-owner.ts'

function connection() {
  const own = {
    identities: [],
    isClosed: false,
    isHeldBack: false,
    received: 0,
    event: () => void own.received++,
    holdBack(isHeld: boolean) {
      own.isHeldBack = isHeld
    },
    exceededWatchLimit() {
      own.isClosed = true
    },
  }
  return own as typeof own & SessionOwner
}

/** Watchers of which only a few are served per tick, and the author of enough events to fill the queue. */
function crowd() {
  let nowMs = 0
  const due: (() => void)[] = []
  const clock = { monotonicMs: () => nowMs++, wallMs: () => 0 }
  const events = new Events({ clock, soon: (action) => void due.push(action) })
  const watchers = Array.from({ length: 20 }, connection)
  const [acl, lists] = [new AclTable().intern(OPEN_ACL), [new Set(watchers)]]
  const write = (author: SessionOwner | undefined, count: number, path = '/a'): void => {
    for (let i = 0; i < count; i++) events.fired({ type: EVENT_TYPE.DATA_CHANGED, path, acl, lists })
    events.wrote(author)
  }
  const author = connection()
  write(author, 2_000)
  return { events, watchers, author, write, turn: () => due.shift()?.() }
}

describe('events that wait for their watchers', () => {
  it('hold their author back until they are delivered, not until others stop writing', () => {
    const { watchers, author, write, turn } = crowd()
    expect(author.isHeldBack).toBe(true)
    for (let i = 0; i < 500; i++) {
      turn()
      write(undefined, 1)
    }
    expect(author.isHeldBack).toBe(false)
    for (let i = 0; i < 500; i++) turn()
    expect(watchers.map(({ received }) => received)).toEqual(watchers.map(() => 2_500))
  })

  it('count by the length of their paths too, and a lagging watcher is disconnected', () => {
    const { watchers, write } = crowd()
    write(undefined, 70, '/'.padEnd(1_000_000, 'x'))
    expect(watchers.every(({ isClosed }) => isClosed)).toBe(true)
  })

  it('are not kept beyond the limit if each watcher has received them early', () => {
    const { events, watchers, author, write, turn } = crowd()
    for (const watcher of watchers) events.deliverTo(watcher)
    write(undefined, 250_000)
    turn()
    expect([author.isHeldBack, watchers.some(({ isClosed }) => isClosed)]).toEqual([false, false])
  })
})
