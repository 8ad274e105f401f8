import {
  ID_FORMATS,
  idError,
  type ObjectIdParts,
  resolveLayout,
  type SnowflakeLayout,
  type SnowflakeParts,
  splitObjectId,
  splitSnowflake,
  splitUuid,
} from './core/index.ts'

/** The kind and the fields of an id. */
export type InspectedId =
  | ({ readonly kind: 'snowflake' } & SnowflakeParts)
  | ({ readonly kind: 'object-id' } & ObjectIdParts)
  | { readonly kind: 'uuid'; readonly version: number; readonly timeMs?: number }

/** The pattern of each kind; they do not overlap. */
const KINDS: readonly (readonly [RegExp, (text: string, layout: SnowflakeLayout) => InspectedId])[] = [
  [/^[0-9a-f-]{36}$/i, (text) => ({ kind: 'uuid', ...splitUuid(text) })],
  [/^[0-9a-f]{24}$/i, (text) => ({ kind: 'object-id', ...splitObjectId(text) })],
  [/^\d{14,20}$/, (text, layout) => snowflake(ID_FORMATS.decimal.read(text), layout)],
  [/^[0-9a-z]{13}$/i, (text, layout) => snowflake(ID_FORMATS.base32.read(text), layout)],
  [/^[0-9a-z]{11}$/i, (text, layout) => snowflake(ID_FORMATS.base62.read(text), layout)],
]

/** Detects and decodes a UUID, an ObjectId, or a snowflake in any string form. Fails with `ID_INVALID`. */
export function inspectId(text: string, layout?: Partial<SnowflakeLayout>): InspectedId {
  const kind = KINDS.find(([pattern]) => pattern.test(text))
  if (kind) return kind[1](text, resolveLayout(layout))
  throw idError(
    'ID_INVALID',
    `${JSON.stringify(String(text).slice(0, 40))} is not an id: expected a UUID, an ObjectId, or a snowflake in decimal, base 32 or base 62`,
  )
}

function snowflake(id: Parameters<typeof splitSnowflake>[0], layout: SnowflakeLayout): InspectedId {
  return { kind: 'snowflake', ...splitSnowflake(id, layout) }
}
