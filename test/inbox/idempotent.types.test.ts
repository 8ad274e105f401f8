// `npm run check` compiles this file; the functions are not called.
import type { MessageContext, Queue } from 'fenbu/mq'
import type { DatabaseHandle, Inbox, Transactions } from 'fenbu/transaction'
import { expectTypeOf, it } from 'vitest'

it('the context of an idempotent handler allows a signal, and is still inferred from its consumer', () => {
  async function program(inbox: Inbox<object>, all: Transactions, db: DatabaseHandle, queue: Queue<string>) {
    const handle = async (_event: string): Promise<void> => {}
    for (const deliver of [inbox.idempotent('audit', handle), all.idempotent('audit', db, handle)]) {
      await deliver('paid', { messageId: '1' })
      await deliver('paid', { messageId: '1', signal: AbortSignal.abort() })
      await queue.consume(deliver)
      // @ts-expect-error: the id is required.
      await deliver('paid', { signal: AbortSignal.abort() })
    }

    await queue.consume(
      inbox.idempotent('audit', async (_event, _tx, context) =>
        expectTypeOf(context).toEqualTypeOf<MessageContext>(),
      ),
    )
  }
  expectTypeOf(program).returns.resolves.toBeVoid()
})
