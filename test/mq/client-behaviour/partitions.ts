import { it } from 'vitest'
import { findQueue, measureQueue } from '../../../src/mq/admin/find.ts'
import { partitionOf } from '../../../src/mq/internal.ts'
import type { ClientScene } from './scene.ts'

const PARTITIONS = 4
const KEYS = Array.from({ length: 32 }, (_, at) => `${at}`)

/** The part of the client's contract on the balancing of partitions. */
export function describePartitions(name: string, { open, fresh, expect }: ClientScene): void {
  it.concurrent(`${name}: each consumer of an ordered queue gets a partition, although two could hold them all`, async () => {
    const options = { ordered: true, replicated: true, partitions: PARTITIONS }
    const mq = open()
    const queue = mq.queue(fresh(), options)
    const owners = new Map<number, number>()
    for (const at of [0, 1, 2])
      await open()
        .queue(queue.name, options)
        .consume((_, { key }) => void owners.set(partitionOf(key!, PARTITIONS), at))

    const found = await findQueue(mq, queue.name)
    const counted = new Set<number>()
    const shares = async (): Promise<number[]> => {
      await Promise.all(KEYS.map((key) => queue.send(0, { key })))
      counted.add((await measureQueue(mq, found)).consumers)
      return [0, 1, 2].map((at) => [...owners.values()].filter((owner) => owner === at).length).sort()
    }
    await expect.poll(shares, { interval: 300 }).toEqual([1, 1, 2])
    // The command line counts a process once, also while it asks for partitions.
    expect([...counted]).toEqual([3])

    // It also does so during a hand-over, for which the process adds a consumer to the partition.
    await (await mq.channel()).call('basic.consume', { queue: found.queues[0], consumerTag: 'second' })
    expect((await measureQueue(mq, found)).consumers).toBe(3)
  })
}
