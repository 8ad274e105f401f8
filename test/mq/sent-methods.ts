import { onTestFinished, vi } from 'vitest'
import { Channel } from '../../src/mq/connection/channel.ts'

/** Records the AMQP methods of all clients until the test ends. Returns a function that lists their fields. */
export function sentMethods() {
  const spies = [vi.spyOn(Channel.prototype, 'call'), vi.spyOn(Channel.prototype, 'send')]
  for (const spy of spies) onTestFinished(() => spy.mockRestore())
  return (...names) =>
    spies
      .flatMap((spy) => spy.mock.calls)
      .filter(([name]) => names.includes(name))
      .map(([, fields]) => fields)
}
