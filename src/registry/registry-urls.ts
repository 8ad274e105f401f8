import { invalidOption, normalizeUrl } from '../platform/base/index.ts'

/** Registries in one list. A migration needs two. */
const REGISTRIES_MAX = 8
/** A comma in front of a scheme. Other commas separate the hosts of one URL, such as the `dns:` names of a static list. */
const SEPARATOR = /,(?=\s*(?!dns:)[a-z]+:\/\/)/i

/** Normalizes one registry URL or several: an array, or a text with commas between the URLs. Throws `OPTION_INVALID`. */
export function registryUrls(given: string | URL | readonly (string | URL)[]): readonly string[] {
  const list = Array.isArray(given) ? given : typeof given === 'string' ? given.split(SEPARATOR) : [given]
  const urls = [...new Set(list.map((url) => normalizeUrl(url) as string))]
  if (urls.length === 0 || urls.length > REGISTRIES_MAX)
    throw invalidOption('registry', 'the number of URLs', urls.length, `1 to ${REGISTRIES_MAX}`)
  return urls
}
