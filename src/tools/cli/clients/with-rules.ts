import type { Command } from 'commander'
import type { RuleDocument } from '../../../governance/index.ts'
import type { RuleStore } from '../../../governance/internal.ts'
import { readInput } from '../../../platform/config/index.ts'
import { cliError } from '../errors.ts'
import { readTls } from '../input/tls.ts'
import { isDatabaseServer } from './database-tls.ts'
import { type CoordinationFlags, withCoordination, withCoordinationFlags } from './with-coordination.ts'

export interface RulesFlags extends CoordinationFlags {
  readonly root?: string
}

/** Adds the options that all `fenbu rules` commands share. */
export function withRulesFlags(verb: Command): Command {
  const about =
    'servers that store the rules: fenbu://, zookeeper://, redis://, etcd://, consul:// or nacos://; of a list, the first'
  return withCoordinationFlags(verb, about, { isRegistry: true }).option(
    '--root <name>',
    'name of the root znode, or first part of the keys (default: fenbu)',
  )
}

/** Opens the rule store for one command. */
export async function withRules(flags: RulesFlags, use: (store: RuleStore) => Promise<void>): Promise<void> {
  const { openRuleStore, ruleStore } = await import('../../../governance/internal.ts')
  const { registryUrls } = await import('../../../registry/internal.ts')
  if (flags.url === undefined)
    throw cliError('CLI_ARGUMENT_INVALID', '--url is missing; pass a URL such as fenbu://localhost')
  const url = registryUrls(flags.url)[0]!
  const root = flags.root === undefined ? {} : { root: flags.root }
  if (!/^\s*(?:rediss?|valkeys?|etcd|consul|nacos):/i.test(url) && !isDatabaseServer(url))
    return await withCoordination({ ...flags, url }, (client) => use(ruleStore(client, root)))
  if (flags.credentialsFile !== undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      '--credentials-file is for zookeeper: and fenbu:; put the credentials into the URL',
    )
  const tls = readTls(flags)
  const store = await openRuleStore(url, { ...root, timeoutMs: flags.timeoutMs, ...(tls && { tls }) })
  try {
    await use(store)
  } finally {
    await store.close()
  }
}

/** Reads and validates a rule document; `-` is stdin. `force` accepts rules that reject every call. */
export async function readRules(file: string, force: boolean): Promise<RuleDocument> {
  const { RuleBook } = await import('../../../governance/internal.ts')
  const { parseRuleFile } = await import('../../../governance/internal.ts')
  const document = await parseRuleFile(file, await bytesIn(file))
  return RuleBook.parse(JSON.stringify(force ? { ...(document as object), force } : document)).document
}

/** Returns the active rules, or an empty document if none were ever set. */
export async function activeRules(store: RuleStore): Promise<RuleDocument> {
  const { RULE_FORMAT } = await import('../../../governance/internal.ts')
  return (await store.get())?.book.document ?? { format: RULE_FORMAT, rules: [] }
}

async function bytesIn(file: string): Promise<Uint8Array> {
  try {
    return await readInput(file === '-' ? process.stdin : file)
  } catch (cause) {
    throw cliError('CLI_ARGUMENT_INVALID', `${file} cannot be read`, { cause })
  }
}
