// Programs that compiled with release 0.5.0, and read or forward the exported types.
import type { EmbeddedServer, ServerErrorCode } from 'fenbu/server'
import type { EventTopic, OutboxOptions, TransactionsOptions } from 'fenbu/transaction'
import type { DefineOptions, Workflows } from 'fenbu/workflow'
import { expectTypeOf, it } from 'vitest'

it('options of the type DefineOptions suit every definition', () => {
  const define = (workflows: Workflows<object>, options: DefineOptions) => [
    workflows.define('without input', () => {}, options),
    workflows.define('with input', (_, pieces: number) => pieces, { ...options, version: 2 }),
  ]
  expectTypeOf(define).parameter(1).toEqualTypeOf<DefineOptions>()
})

it('the topics in the option types are topics', () => {
  expectTypeOf<OutboxOptions['topics']>().toEqualTypeOf<readonly EventTopic[]>()
  expectTypeOf<TransactionsOptions['topics']>().toEqualTypeOf<readonly EventTopic[] | undefined>()
})

it('the types of the server have nothing that only fenbu/testing needs', () => {
  expectTypeOf<EmbeddedServer>().not.toHaveProperty('activityAfter')
  expectTypeOf<'SERVER_NOT_SETTLED'>().not.toExtend<ServerErrorCode>()
})
