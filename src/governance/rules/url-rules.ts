import {
  type AsyncClosable,
  checkKnownOptions,
  normalizeUrl,
  TIMER_MS_MAX,
  wholeNumberOption,
} from '../../platform/base/index.ts'
import type { TlsOptions } from '../../platform/host/index.ts'
import type { RuleBackend } from './backends/rule-backend.ts'
import { rulePaths } from './rule-paths.ts'
import type { RuleSource } from './rule-source.ts'
import { BackendRuleStore, type RuleStore } from './rule-store.ts'
import { StoredRuleSource, verifyMsOption } from './tree-rules.ts'

export interface RuleStoreOptions {
  /** Top-level znode, or first part of the keys. Default `fenbu`. */
  readonly root?: string
  /** Enables TLS for `zookeeper:`, `fenbu:`, `etcd:`, `consul:` and `nacos:`, and configures it for `rediss:`. */
  readonly tls?: TlsOptions
  /** Timeout of each request, in ms. Default 5,000. */
  readonly timeoutMs?: number
}

export interface UrlRulesOptions extends RuleStoreOptions {
  /** Interval at which the rules are read even without a notification, in ms. Default 10,000. */
  readonly verifyMs?: number
}

const KNOWN = ['root', 'tls', 'timeoutMs']
const TIMEOUT_MS_DEFAULT = 5_000

/**
 * Creates a rule source that watches the engine at a URL: `redis:`, `etcd:`, `consul:`, `nacos:`, `zookeeper:` or `fenbu:`. Until
 * rules are set, it has an empty version 0. It does not wait for the engine, and closes its connection with itself.
 */
export async function rulesFromUrl(url: string | URL, options: UrlRulesOptions = {}): Promise<RuleSource> {
  checkKnownOptions('rulesFromUrl', options, [...KNOWN, 'verifyMs'])
  const verifyMs = verifyMsOption('rulesFromUrl', options.verifyMs)
  return new StoredRuleSource(await backendOf('rulesFromUrl', url, options), verifyMs)
}

/** Opens the rule store of the engine at a URL; see `rulesFromUrl`. */
export async function openRuleStore(
  url: string | URL,
  options: RuleStoreOptions = {},
): Promise<RuleStore & AsyncClosable> {
  checkKnownOptions('openRuleStore', options, KNOWN)
  const backend = await backendOf('openRuleStore', url, options)
  const close = (): Promise<void> => backend.close()
  return Object.assign(new BackendRuleStore(backend, Date.now), { close, [Symbol.asyncDispose]: close })
}

async function backendOf(where: string, url: string | URL, options: RuleStoreOptions): Promise<RuleBackend> {
  const paths = rulePaths(where, options.root)
  const timeoutMs = wholeNumberOption(
    where,
    'timeoutMs',
    options.timeoutMs,
    TIMEOUT_MS_DEFAULT,
    1,
    TIMER_MS_MAX,
  )
  const { openBackend } = await import('./backends/open-backend.ts')
  return await openBackend(normalizeUrl(url), paths, { tls: options.tls, timeoutMs })
}
