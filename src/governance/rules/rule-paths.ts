import type { CoordinationClient } from '../../coordination/internal.ts'
import { invalidOption, stringOption } from '../../platform/base/index.ts'

/** Top-level znode, the same as the registry's. */
const ROOT_DEFAULT = 'fenbu'
const ROOT = /^[A-Za-z0-9_-]{1,100}$/
const VERSION_DIGITS = 10

export interface RulePaths {
  readonly root: string
  readonly current: string
  readonly history: string
  version(version: number): string
}

/** Returns the znode paths: `/fenbu/rules/current`, and one per version, such as `/fenbu/rules/history/0000000017`. */
export function rulePaths(where: string, root: string | undefined): RulePaths {
  const first = stringOption(where, 'root', root, ROOT_DEFAULT)
  if (!ROOT.test(first)) throw invalidOption(where, 'root', first, 'letters, digits, - and _')
  const rules = `/${first}/rules`
  const history = `${rules}/history`
  return {
    root: first,
    current: `${rules}/current`,
    history,
    version: (version) => `${history}/${String(version).padStart(VERSION_DIGITS, '0')}`,
  }
}

/** Rejects a wrong client early; it would otherwise go unnoticed until the first read. */
export function checkClient(where: string, client: Partial<CoordinationClient> | null): void {
  if (typeof client?.children !== 'function')
    throw invalidOption(where, 'client', client, 'a client of fenbu/coordination, such as app.coordination')
}

/** Parses the names of history znodes into versions, oldest first. */
export function versionsOf(names: readonly string[]): readonly number[] {
  return names
    .filter((name) => /^\d{10}$/.test(name))
    .map(Number)
    .sort((one, other) => one - other)
}
