// A mapping names the applications that provide an interface, separated by commas.
import { warn } from '../../platform/telemetry/index.ts'

/** Attempts to add a name to a mapping while other applications change it. */
export const MAPPING_ATTEMPTS_MAX = 20

/** Names that cannot be a znode's are left out. */
export function namesIn(mapping: string | undefined): readonly string[] {
  return (mapping ?? '')
    .split(',')
    .map((name) => name.trim())
    .filter((name) => /^[^/\p{C}]+$/u.test(name) && !/^\.\.?$/.test(name))
}

export function warnOfMissingApp(service: string, apps: readonly string[]): void {
  warn(
    `Dubbo 3 consumers will not call this provider of ${service}, because they look it up by application (${apps.join(', ')}); give openDubboRegistry the option app`,
    { type: 'FenbuDubbo' },
  )
}
