import type { Instance } from './instance.ts'

/** Limits of one registration, applied both when writing and when reading fenbu's own records. */
export const NAME_LENGTH_MAX = 200
export const WEIGHT_MAX = 10_000
const METADATA_ENTRIES_MAX = 64
const METADATA_VALUE_LENGTH_MAX = 1024

type StoredField = Exclude<keyof Instance, 'hostName' | 'isVersionAssumed'>

/** Validation of one field. `allowed` describes it for the error message. */
interface FieldRule {
  readonly allowed: string
  readonly check: (value: unknown) => boolean
}

const name: FieldRule = {
  allowed: `a non-empty string of at most ${NAME_LENGTH_MAX} characters, without control characters`,
  check: (value) => isText(value, NAME_LENGTH_MAX) && value !== '',
}

/** Validates both the options of `register` and the records read from a registry. */
export const INSTANCE_FIELDS: Readonly<Record<StoredField, FieldRule>> = {
  id: name,
  service: name,
  host: name,
  port: { allowed: 'a port from 1 to 65535', check: (value) => isWhole(value, 1, 65_535) },
  version: {
    allowed: 'a semantic version such as 1.2.0',
    check: (value) => isText(value, NAME_LENGTH_MAX) && SEMANTIC_VERSION.test(value),
  },
  group: name,
  weight: {
    allowed: `a whole number from 0 to ${WEIGHT_MAX}`,
    check: (value) => isWhole(value, 0, WEIGHT_MAX),
  },
  zone: {
    allowed: `a string of at most ${NAME_LENGTH_MAX} characters`,
    check: (value) => isText(value, NAME_LENGTH_MAX),
  },
  state: { allowed: "'up' or 'draining'", check: (value) => value === 'up' || value === 'draining' },
  registeredMs: {
    allowed: 'milliseconds since 1970',
    check: (value) => isWhole(value, 0, Number.MAX_SAFE_INTEGER),
  },
  metadata: {
    allowed: `at most ${METADATA_ENTRIES_MAX} strings of at most ${METADATA_VALUE_LENGTH_MAX} characters`,
    check: isMetadata,
  },
}

/** The first field that breaks its rule, if any. */
export function invalidField(fields: Readonly<Record<string, unknown>>): StoredField | undefined {
  const names = Object.keys(INSTANCE_FIELDS) as StoredField[]
  return names.find((field) => !INSTANCE_FIELDS[field].check(fields[field]))
}

/** Control characters and lone surrogates. The latter cannot be encoded in a path. */
const UNPRINTABLE = /[\p{Cc}\p{Cs}]/u
const SEMANTIC_VERSION = /^\d{1,9}\.\d{1,9}\.\d{1,9}(-[0-9A-Za-z.-]+)?(\+[0-9A-Za-z.-]+)?$/

function isText(value: unknown, lengthMax: number): value is string {
  return typeof value === 'string' && value.length <= lengthMax && !UNPRINTABLE.test(value)
}

function isWhole(value: unknown, min: number, max: number): boolean {
  return Number.isSafeInteger(value) && (value as number) >= min && (value as number) <= max
}

function isMetadata(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const entries = Object.entries(value)
  return entries.length <= METADATA_ENTRIES_MAX && entries.every(isMetadataEntry)
}

function isMetadataEntry([key, text]: readonly [string, unknown]): boolean {
  return isText(key, NAME_LENGTH_MAX) && isText(text, METADATA_VALUE_LENGTH_MAX)
}

/** The part of another framework's metadata that fits in a record. The lane is always among it, because it affects routing. */
export function storableMetadata(metadata: Instance['metadata']): Instance['metadata'] {
  const entries = Object.entries(metadata).filter(isMetadataEntry)
  if (entries.length > METADATA_ENTRIES_MAX)
    entries.sort(([a], [b]) => Number(b === 'tag') - Number(a === 'tag'))
  return Object.fromEntries(entries.slice(0, METADATA_ENTRIES_MAX))
}
