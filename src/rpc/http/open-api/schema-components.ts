import { unescape as percentDecoded } from 'node:querystring'
import { isDeepStrictEqual } from 'node:util'
import type { StandardSchema } from '../../../platform/base/index.ts'
import { describeSchema, type SchemaSide } from '../../core/index.ts'

export type JsonSchema = Readonly<Record<string, unknown>>

const COMPONENTS = '#/components/schemas/'

/** The keywords of JSON Schema 2020-12 whose value is a schema or an array of schemas. */
const SCHEMA_KEYWORDS: readonly string[] = [
  'additionalProperties',
  'allOf',
  'anyOf',
  'contains',
  'contentSchema',
  'else',
  'if',
  'items',
  'not',
  'oneOf',
  'prefixItems',
  'propertyNames',
  'then',
  'unevaluatedItems',
  'unevaluatedProperties',
]

/** The keywords whose value has a schema for each name. */
const MAP_KEYWORDS: readonly string[] = ['$defs', 'dependentSchemas', 'patternProperties', 'properties']

/**
 * The named schemas of a document. A library writes references such as `#` and `#/$defs/Item` relative to its own schema,
 * but within a document they would be relative to that document. So their targets become components.
 */
export class SchemaComponents {
  readonly #schemas = new Map<string, unknown>()
  readonly #report: (problem: string) => void

  constructor(report: (problem: string) => void) {
    this.#report = report
  }

  get schemas(): Record<string, unknown> {
    return Object.fromEntries(this.#schemas)
  }

  /** Adds a schema whose references are already those of the document, and returns a reference to it. */
  add(name: string, schema: JsonSchema): JsonSchema {
    const suffix = this.#place((each) => [[identifierOf(name) + each, schema]])
    return { $ref: COMPONENTS + identifierOf(name) + suffix }
  }

  /** Returns the JSON Schema to put in the place that `label` names, and reports it if it is incomplete. */
  embed(label: string, schema: StandardSchema, side: SchemaSide): JsonSchema {
    const { jsonSchema = {}, problem } = describeSchema(schema, side)
    const embedded = this.#relocate(label, jsonSchema as JsonSchema)
    if (problem === undefined) return embedded

    this.#report(`${label} is not described in full: ${problem}`)
    const description = [embedded['description'], `Not described in full: ${problem}`].filter(Boolean)
    return { ...embedded, description: description.join('\n\n') }
  }

  /** True if the schema, or the component that it refers to, allows only objects. */
  isObject({ type, $ref }: JsonSchema): boolean {
    const target = typeof $ref === 'string' ? this.#schemas.get($ref.slice(COMPONENTS.length)) : undefined
    return (type ?? (target as JsonSchema | undefined)?.['type']) === 'object'
  }

  #relocate(label: string, { $schema: _, $id: _id, $defs = {}, ...root }: JsonSchema): JsonSchema {
    const definitions = Object.entries($defs as JsonSchema)
    const rootName = identifierOf(label)
    const names = namesOf(rootName, definitions)
    let isRootTarget = false

    const moved = (schema: unknown, suffix: string): unknown =>
      withReferences(schema, (reference) => {
        const [start, ...path] = reference.split('/')
        if (start !== '#') {
          this.#report(`${label} refers to ${reference}, which is not a part of the document`)
          return reference
        }
        const name = path[0] === '$defs' ? names.get(keyOf(path[1] ?? '')) : undefined
        isRootTarget ||= name === undefined
        const target = name === undefined ? [rootName + suffix, ...path] : [name + suffix, ...path.slice(2)]
        return COMPONENTS + target.join('/')
      })

    const suffix = this.#place((each) => {
      const entries = definitions.map(([key, one]): Entry => [names.get(key) + each, moved(one, each)])
      const movedRoot = moved(root, each)
      return isRootTarget ? [...entries, [rootName + each, movedRoot]] : entries
    })
    return isRootTarget ? { $ref: COMPONENTS + rootName + suffix } : (moved(root, suffix) as JsonSchema)
  }

  /**
   * Stores schemas that may refer to each other, with the first suffix for which each name is free or has an equal schema.
   * Returns that suffix. One name can stand for two schemas, such as the input and the output of a type with defaults.
   */
  #place(entriesWith: (suffix: string) => readonly Entry[]): string {
    const fits = ([name, schema]: Entry): boolean =>
      !this.#schemas.has(name) || isDeepStrictEqual(this.#schemas.get(name), schema)

    for (let count = 1; ; count++) {
      const suffix = count === 1 ? '' : String(count)
      const entries = entriesWith(suffix)
      if (!entries.every(fits)) continue
      for (const [name, schema] of entries) this.#schemas.set(name, schema)
      return suffix
    }
  }
}

type Entry = readonly [name: string, schema: unknown]

/** Gives each key of `$defs` a distinct name. A key that the library has invented, such as `__schema0`, follows the root's name. */
function namesOf(rootName: string, definitions: readonly Entry[]): ReadonlyMap<string, string> {
  const names = new Map<string, string>()
  const taken = new Set([rootName])
  for (const [key] of definitions) {
    let name = /^[A-Za-z]/.test(key) ? identifierOf(key) : rootName + identifierOf(key)
    while (taken.has(name)) name += 'Part'
    taken.add(name)
    names.set(key, name)
  }
  return names
}

/** Converts a text to PascalCase. The name of a component may have only ASCII letters, digits and `._-`. */
function identifierOf(text: string): string {
  const words = text.match(/[A-Za-z0-9]+/g) ?? ['Schema']
  const capitalized = (word: string): string =>
    word.charAt(0).toUpperCase() + (/[a-z]/.test(word) ? word.slice(1) : word.slice(1).toLowerCase())
  return words.map(capitalized).join('')
}

/** Decodes one step of a JSON Pointer in a URI fragment (RFC 6901). */
function keyOf(step: string): string {
  return percentDecoded(step).replaceAll('~1', '/').replaceAll('~0', '~')
}

/** Copies a schema with other references. Data such as `default` or `const` stays as it is, even if it has a key `$ref`. */
function withReferences(schema: unknown, replace: (reference: string) => string): unknown {
  if (Array.isArray(schema)) return schema.map((one) => withReferences(one, replace))
  if (typeof schema !== 'object' || schema === null) return schema

  return mapValues(withoutClosedItems(schema as JsonSchema), (value, keyword) => {
    if (keyword === '$ref' && typeof value === 'string') return replace(value)
    if (SCHEMA_KEYWORDS.includes(keyword)) return withReferences(value, replace)
    return MAP_KEYWORDS.includes(keyword)
      ? mapValues(Object(value), (one) => withReferences(one, replace))
      : value
  })
}

function mapValues(object: object, map: (value: unknown, key: string) => unknown): object {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, map(value, key)]))
}

/** Writes the `items: false` of a tuple as `maxItems`, because openapi-python-client refuses a document with a boolean there. */
function withoutClosedItems(schema: JsonSchema): JsonSchema {
  const { items, ...rest } = schema
  const { prefixItems, maxItems } = rest
  if (items !== false || !Array.isArray(prefixItems)) return schema
  return { ...rest, maxItems: Math.min(prefixItems.length, Number(maxItems ?? Number.POSITIVE_INFINITY)) }
}
