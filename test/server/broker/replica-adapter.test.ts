import { describe, expect, it } from 'vitest'
import { VirtualTime } from '../../../sim/simulator/index.ts'
import { FenbuError } from '../../../src/platform/base/index.ts'
import { ReplicaAdapter } from '../../../src/server/broker/replica-adapter.ts'

describe.each([
  ['CLUSTER_OVERLOADED', false],
  ['STORAGE_DISK_FULL', true],
])('entries that the log refuses with %s', (code, isShortage) => {
  it('keep their order, also where a later one would fit', () => {
    const time = new VirtualTime()
    const adapter = new ReplicaAdapter(time.timers)
    const taken: number[] = []
    let [roomBytes, isShort] = [10, false]
    adapter.onShortage = (reported) => {
      isShort = reported
    }
    adapter.replica = {
      maxEntryBytes: 100,
      submit({ length }) {
        if (length > roomBytes) throw new FenbuError(code, 'not-executed', 'no room')
        taken.push(length)
      },
    }
    for (const bytes of [1, 50, 2, 60, 3]) adapter.propose(new Uint8Array(bytes), () => undefined)
    time.runNext()
    expect({ taken, isShort }).toEqual({ taken: [1], isShort: isShortage })
    roomBytes = 100
    time.runNext()
    expect({ taken, isShort }).toEqual({ taken: [1, 50, 2, 60, 3], isShort: false })
  })
})
