import { checkKnownOptions, invalidOption } from '../../platform/base/index.ts'
import { isNacos } from '../../platform/engines/index.ts'
import { warn } from '../../platform/telemetry/index.ts'
import type { OpenedRegistry, RegistryOptions } from '../../registry/index.ts'
import {
  type ForeignLayout,
  openRegistries,
  REGISTRY_DEFAULTS,
  registryUrls,
} from '../../registry/internal.ts'
import { DubboLayout } from './layout.ts'

/** Options of `openDubboRegistry`. With `app`, providers also register by application, under that name. */
export interface DubboRegistryOptions extends Omit<RegistryOptions, 'root'> {
  /** Java's `dubbo.registry.group`, which is the top-level znode, or the group in Nacos. The URL may end in `?group=` instead. Default none. */
  readonly group?: string
}

const WHERE = 'openDubboRegistry'
const GROUP = /^\/?\w[\w.-]*(?:\/\w[\w.-]*)*$/

/**
 * Opens Dubbo's registry in ZooKeeper, Nacos or a fenbu server. Services are named by their Java interface, and are found
 * whether their providers register by interface or by application.
 */
export async function openDubboRegistry(
  url: string | URL,
  options: DubboRegistryOptions = {},
): Promise<OpenedRegistry> {
  checkKnownOptions(WHERE, options, [...Object.keys(REGISTRY_DEFAULTS), 'group'])
  const { group, ...shared } = options
  const { root = REGISTRY_DEFAULTS.root } = shared as RegistryOptions
  if (root !== REGISTRY_DEFAULTS.root)
    warn(`${WHERE}: the option root has no effect; Dubbo's top-level znode is set by group`, {
      type: 'FenbuDubbo',
    })
  return await openRegistries(registryUrls(url).map((one) => ({ ...locate(one, group), options: shared })))
}

/** Takes the group out of a URL. The engine refuses any other parameter. */
function locate(given: string, option: string | undefined): { url: string; layout: ForeignLayout } {
  if (isNacos(given)) return locateInNacos(given, option)

  const [, url = given, inUrl] = /^(.*)\?group=([^&#@]*)$/s.exec(given) ?? []
  const [group, other = group] = [option, inUrl].filter((one) => one !== undefined).map(checkedGroup)
  if (other !== group) throw invalidOption(WHERE, 'group', option, `the group of the URL, ${other}`)
  if (group !== undefined && /^static:/i.test(url))
    throw invalidOption(WHERE, 'group', group, 'left out for a static: registry')
  // The name also selects the cache file.
  const name = group === undefined ? 'Dubbo' : `Dubbo in the group ${group}`
  return { url, layout: layoutOf(name, group) }
}

/** The engine reads and checks the group, and refuses two different ones. */
function locateInNacos(given: string, group: string | undefined): { url: string; layout: ForeignLayout } {
  const url =
    group === undefined
      ? given
      : `${given}${given.includes('?') ? '&' : '?'}group=${encodeURIComponent(group)}`
  return { url, layout: layoutOf('Dubbo', undefined) }
}

function layoutOf(name: string, group: string | undefined): ForeignLayout {
  return {
    name,
    tree: ({ app }) => new DubboLayout(app, group),
    nacos: async ({ app }) => new (await import('./nacos-layout.ts')).DubboNacosLayout(app),
  }
}

function checkedGroup(group: unknown): string {
  if (typeof group !== 'string' || !GROUP.test(group))
    throw invalidOption(WHERE, 'group', group, 'a name or path of letters, digits, dots, - and _')
  return group.replace(/^\//, '')
}
