import fc from 'fast-check'
import { expect, it } from 'vitest'
import { readEvents } from '../../../web/console/src/server-sent-events.ts'
import { firstSeed } from '../../effort.ts'

it('the page reads the same events wherever the chunks end, and ignores an incomplete last one', async () => {
  const text = fc.string({ unit: fc.constantFrom('\n', '\r', '\u2028', 'data: ', '"', '键', '😀', 'a') })
  const check = async (events, sizes, incomplete) => {
    const complete = events.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('')
    let rest = Buffer.from(`${complete}data: ${JSON.stringify(incomplete)}`)
    let chunks = 0
    const body = new ReadableStream({
      pull(controller) {
        if (rest.length === 0) return controller.close()
        const size = sizes[chunks++ % sizes.length]
        controller.enqueue(rest.subarray(0, size))
        rest = rest.subarray(size)
      },
    })
    const read = []
    for await (const event of readEvents(body)) read.push(event)
    expect(read).toEqual(events)
  }
  const sizes = fc.array(fc.integer({ min: 1, max: 60 }), { minLength: 1 })
  await fc.assert(fc.asyncProperty(fc.array(text), sizes, text, check), { seed: firstSeed, numRuns: 200 })
})
