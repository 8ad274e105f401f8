import { expect, it } from 'vitest'
import { restoreOrder } from '../../../src/mq/admin/returned.ts'

const delivery = (n: number, bytesOf: (bytes: number[]) => Uint8Array) => ({
  method: { fields: { redelivered: n < 8 } },
  properties: { headers: new Map([['signature', bytesOf([n, n])]]) },
  body: bytesOf([n]),
})

it('finds the first message again although its frame arrived in two reads the first time', async () => {
  // A quorum queue delivers its returned messages first, in the order of their return.
  const returned = [4, 5, 6, 7, 0, 1, 2, 3]
  const client = {
    channel: async ({ message }) => {
      let held: number[] = []
      return {
        call: async (name, fields) => {
          if (name === 'basic.qos') held = returned.splice(0, fields.prefetchCount)
          else for (const n of held) message(delivery(n, (bytes) => Buffer.from(bytes)))
        },
        close: async () => void returned.push(...held),
      }
    },
  }

  const first = delivery(0, (bytes) => Uint8Array.from(bytes))
  await restoreOrder({ client, queue: 'orders.part.0', window: 4, first, timeoutMs: 5_000 })
  expect(returned).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
})
