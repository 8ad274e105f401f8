import type { CoordinationClient } from '../../coordination/internal.ts'
import {
  checkKnownOptions,
  checkOptions,
  type FenbuError,
  shown,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import { governanceError, RuleBook, type RuleDocument } from '../core/index.ts'
import type { RuleBackend } from './backends/rule-backend.ts'
import { treeBackend } from './backends/tree.ts'
import { warnOfPaddedNames } from './padded-names.ts'
import { checkClient, rulePaths } from './rule-paths.ts'
import { decodeRecord, encodeRecord, type RuleRecord } from './rule-record.ts'

/** Versions that are kept for `rollback`, the newest one included. */
export const RULE_HISTORY_MAX = 20

export interface SetRulesOptions {
  /** Replaces the rules only if this version is in force. Default: unconditional. */
  readonly expectedVersion?: number
}

/** Reads and changes the rules stored in an engine. */
export interface RuleStore {
  /** The rules in force; undefined if there are none. Fails with `GOVERNANCE_RULES_INVALID` if what is there is damaged. */
  get(): Promise<RuleRecord | undefined>
  /** Lists the versions in the history, oldest first. */
  versions(): Promise<readonly number[]>
  /** Fails with `GOVERNANCE_RULES_NOT_FOUND`. */
  read(version: number): Promise<RuleRecord>
  /**
   * Validates and applies rules, and returns their version. Fails with a `RulesError`, or with
   * `GOVERNANCE_RULES_CHANGED` after a concurrent change.
   */
  set(document: RuleDocument, options?: SetRulesOptions): Promise<number>
  /** Puts an earlier version in force again, under a new number. */
  rollback(version: number): Promise<number>
}

/** Creates a rule store, which never closes the client. */
export function ruleStore(
  client: CoordinationClient,
  options: {
    /** Name of the top-level znode. Default `fenbu`. */
    readonly root?: string
    /** Clock for timestamps. Default `Date.now`. */
    readonly wallMs?: () => number
  } = {},
): RuleStore {
  checkClient('ruleStore', client)
  checkKnownOptions('ruleStore', options, ['root', 'wallMs'])
  return new BackendRuleStore(
    treeBackend(client, rulePaths('ruleStore', options.root)),
    options.wallMs || Date.now,
  )
}

/** The rule store on any engine. */
export class BackendRuleStore implements RuleStore {
  readonly #backend: RuleBackend
  readonly #wallMs: () => number

  constructor(backend: RuleBackend, wallMs: () => number) {
    this.#backend = backend
    this.#wallMs = wallMs
  }

  async get(): Promise<RuleRecord | undefined> {
    const found = await this.#backend.current()
    return found && decodeRecord(this.#backend.location, found.data)
  }

  versions(): Promise<readonly number[]> {
    return this.#backend.versions()
  }

  async read(version: number): Promise<RuleRecord> {
    const data = await this.#backend.read(wholeNumberOption('rules', 'version', version, 0, 1))
    if (data) return decodeRecord(`version ${version} of the rules`, data)
    const kept = (await this.versions()).join(', ') || 'none'
    throw governanceError(
      'GOVERNANCE_RULES_NOT_FOUND',
      `there is no version ${version} of the rules; versions: ${kept}`,
    )
  }

  async set(document: RuleDocument, options?: SetRulesOptions): Promise<number> {
    checkOptions('set', options || {}, ['expectedVersion'])
    const expectedVersion = options?.expectedVersion
    warnOfPaddedNames(RuleBook.parse(JSON.stringify(document) ?? ''), 'new rules')
    const found = await this.#backend.current()
    const kept = await this.versions()
    const before = Math.max(0, kept.at(-1) ?? 0, found ? versionIn(found.data) : 0)
    if (expectedVersion !== undefined && expectedVersion !== before) throw changed(expectedVersion, before)
    const version = before + 1
    const data = encodeRecord(version, this.#wallMs(), document)
    const expired = kept.slice(0, Math.max(0, kept.length + 1 - RULE_HISTORY_MAX))
    if (!(await this.#backend.replace({ before: found, version, data, expired })))
      throw changed(before, undefined)
    return version
  }

  async rollback(version: number): Promise<number> {
    const { book } = await this.read(version)
    return await this.set(book.document)
  }
}

/** Reads the version even from a damaged or newer record, so that it can still be replaced. */
export function versionIn(data: Uint8Array): number {
  try {
    return decodeRecord('the rules in force', data).version
  } catch {
    const version = /^\{\s*"version": ?(\d{1,10}),/.exec(new TextDecoder().decode(data.subarray(0, 40)))?.[1]
    return Number(version ?? 0)
  }
}

function changed(expected: number, found: number | undefined): FenbuError {
  const now = found === undefined ? 'is not in force any more' : `was replaced by version ${found}`
  return governanceError('GOVERNANCE_RULES_CHANGED', `version ${shown(expected)} of the rules ${now}`)
}
