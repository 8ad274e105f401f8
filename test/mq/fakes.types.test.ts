import { expectTypeOf, it } from 'vitest'
import type { App, OpenedApp } from '../../src/index.ts'
import type { Consumer, OpenedConsumer, OpenedQueue, Queue } from '../../src/mq/index.ts'
import type { OpenedTestServer, TestServer } from '../../src/testing/index.ts'
import type { OpenedOutbox, Outbox } from '../../src/transaction/index.ts'

type Added<Opened, Base> = Exclude<keyof Opened, keyof Base>
type DeadLetterCalls = 'deadLetters' | 'replayDead' | 'dropDead'

it('a typed fake needs none of the methods that only the opened handles have', () => {
  expectTypeOf<Added<OpenedQueue<string>, Queue<string>>>().toEqualTypeOf<DeadLetterCalls>()
  expectTypeOf<Added<OpenedConsumer<string>, Consumer>>().toEqualTypeOf<DeadLetterCalls>()
  expectTypeOf<Added<OpenedOutbox<object>, Outbox<object>>>().toEqualTypeOf<'publishAll'>()
  expectTypeOf<Added<OpenedTestServer, TestServer>>().toEqualTypeOf<'settle'>()
  expectTypeOf<OpenedApp>().toExtend<App>()
})
