// Estimates of the heap that JSON and the broker's objects take, in bytes. The constants are the growth of the heap
// after a full collection, on 64-bit Node 20. test/conditions/inputs fails if they are too high or too low.
import { endOfJsonString } from '../../platform/base/index.ts'
import type { FieldTable, FieldValue } from '../../protocols/amqp/index.ts'
import type { Broker, ExchangeDeclaration, Policy, QueueDeclaration } from '../broker/core/index.ts'

const QUEUE_BYTES = 1_150
const EXCHANGE_BYTES = 760
/** Each distinct prefix among the patterns of a topic exchange is a node of its trie. */
export const TRIE_NODE_BYTES = 376
/** A virtual host with its predeclared exchanges. */
export const HOST_BYTES = 5_600
/** A user, or its permissions in one virtual host. */
export const ACCOUNT_BYTES = 250

/** A policy with its compiled pattern, beside its JSON. This one is an upper bound. */
const POLICY_BYTES = 2_000

const SLOT_BYTES = 8
const STRING_BYTES = 16
const CONTAINER_BYTES = 56
/** A new key needs a hidden class or a slot in a dictionary, also in each copy of its object. */
const NEW_KEY_BYTES = 400
/** `JSON.parse` shares equal strings up to this length, and the keys of objects with fewer than this many. */
const SHARED_LENGTH_MAX = 10
const SHARED_COUNT_MAX = 128

export function queueBytes({ name, args }: QueueDeclaration): number {
  return QUEUE_BYTES + name.length + tableBytes(args)
}

export function exchangeBytes({ name, type, args }: ExchangeDeclaration): number {
  const delayStore = type === 'x-delayed-message' ? QUEUE_BYTES : 0
  const trieRoot = type === 'topic' ? TRIE_NODE_BYTES / 2 : 0
  return EXCHANGE_BYTES + name.length + tableBytes(args) + delayStore + trieRoot
}

export function policyBytes(policy: Policy): number {
  return POLICY_BYTES + 4 * JSON.stringify(policy).length
}

/** Without the nodes of a trie. The name of a binding repeats its key and its arguments. */
export function bindingBytes(kind: string, routingKey: string, args: FieldTable): number {
  return (kind === 'direct' ? 400 : 230) + 2 * routingKey.length + 1.5 * tableBytes(args)
}

/** The topology and the accounts, without messages and clients. */
export function brokerBytes({ state: { hosts, accounts } }: Broker): number {
  let bytes = accounts.users.size * ACCOUNT_BYTES
  for (const ofUser of accounts.permissions.values()) bytes += ofUser.size * ACCOUNT_BYTES

  for (const { queues, exchanges, policies } of hosts.values()) {
    for (const policy of policies.all) bytes += policyBytes(policy)
    for (const queue of queues.values()) bytes += queueBytes(queue)
    for (const exchange of exchanges.values()) {
      const { kind, matcher, bindings } = exchange
      bytes += exchangeBytes(exchange) + (matcher.countNodes?.() ?? 0) * TRIE_NODE_BYTES
      for (const { routingKey, args } of bindings) bytes += bindingBytes(kind.name, routingKey, args)
    }
  }
  return bytes
}

function tableBytes(table: FieldTable): number {
  let bytes = table.size === 0 ? 0 : 130
  // The standard arguments recur in many tables, and were measured to cost less.
  for (const [key, value] of table) bytes += (key.startsWith('x-') ? 20 : 44 + key.length) + fieldBytes(value)
  return bytes
}

function fieldBytes(value: FieldValue): number {
  if (typeof value === 'string') return STRING_BYTES + value.length
  if (value instanceof Map) return tableBytes(value)
  if (!Array.isArray(value)) return 0
  return value.reduce((sum: number, inner) => sum + SLOT_BYTES + fieldBytes(inner), CONTAINER_BYTES)
}

/** A warning is kept as its parts, and is copied twice for the response. */
export function warningBytes(warning: string): number {
  return 200 + 3 * warning.length
}

/** One character beyond Latin-1 makes V8 use two bytes for each. */
export function textBytes(text: string): number {
  return /[\u0100-\uffff]/.test(text) ? 2 * text.length : text.length
}

/** The result of `JSON.parse`, which can be thirty times as large as the text. The text need not be valid. */
export function parsedBytes(json: string): number {
  const [keys, values] = [new Set<string>(), new Set<string>()]
  let bytes = 0
  let last = ''

  for (let at = 0; at < json.length; at++) {
    const character = json[at]
    if (character === '"') {
      const end = endOfJsonString(json, at)
      last = json.slice(at + 1, end)
      at = end
    } else if (character === ':') {
      if (isNew(keys, last)) bytes += NEW_KEY_BYTES + last.length
      last = ''
    } else if (character === '{' || character === '[') bytes += CONTAINER_BYTES - SLOT_BYTES
    else if (character === ',' || character === '}' || character === ']') {
      const isAllocated = last.length > SHARED_LENGTH_MAX || (last !== '' && isNew(values, last))
      bytes += SLOT_BYTES + (isAllocated ? STRING_BYTES + last.length : 0)
      last = ''
    }
  }
  return bytes
}

function isNew(recent: Set<string>, text: string): boolean {
  if (recent.has(text)) return false
  if (recent.size === SHARED_COUNT_MAX) recent.clear()
  recent.add(text)
  return true
}
