import { describe, expect, it } from 'vitest'
import { SeenMessages } from '../../src/mq/consuming/seen-messages.ts'

const MESSAGE = { messageId: 'ab', type: 'cd', routingKey: 'ef', key: 'gh', bodyCrc: 0 }

/** Returns a function that records a message, and tells whether it was flagged. */
function start() {
  const seen = new SeenMessages()
  return (fields, isCopy = false) => {
    const delivery = { identity: { ...MESSAGE, ...fields }, isCopy, hasKnownCopy: false }
    seen.add(delivery as never)
    return delivery.hasKnownCopy
  }
}

describe('the messages that a consumer has seen', () => {
  it('are distinguished by id, type, routing key, key and body, even if their hashes are equal', () => {
    const isFlagged = start()
    const messages = [
      {},
      { messageId: 'other' },
      { type: 'other' },
      { routingKey: 'other' },
      { key: 'other' },
      { bodyCrc: 0xffff_ffff },
      // The hash ignores the type, and where a field ends.
      { messageId: 'a', routingKey: 'bef' },
      { routingKey: 'e', key: 'fgh' },
      { key: '' },
      { key: undefined },
    ]
    expect(messages.filter((fields) => isFlagged(fields))).toEqual([])
    expect(messages.filter((fields) => !isFlagged({ ...fields, headersCrc: 1, attempt: 2 }))).toEqual([])
  })

  it('include the latest 5,000 and older copies, but not those before the latest 10,000', () => {
    const isFlagged = start()
    isFlagged({ messageId: 'copy' }, true)
    const ids = Array.from({ length: 12_000 }, (_, at) => `id-${at}`)
    expect(ids.filter((messageId) => isFlagged({ messageId }))).toEqual([])
    expect(ids.slice(-5_000).filter((messageId) => !isFlagged({ messageId }, true))).toEqual([])
    expect(isFlagged({ messageId: 'copy' })).toBe(true)
    expect(isFlagged({ messageId: 'id-0' })).toBe(false)
  })
})
