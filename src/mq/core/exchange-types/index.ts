import { direct } from './direct.ts'
import type { ExchangeType } from './exchange-type.ts'
import { fanout } from './fanout.ts'
import { headers } from './headers.ts'
import { topic } from './topic.ts'

/** The supported exchange types, by name. */
export const EXCHANGE_TYPES: ReadonlyMap<string, ExchangeType> = new Map(
  [direct, fanout, topic, headers].map((type) => [type.name, type]),
)
