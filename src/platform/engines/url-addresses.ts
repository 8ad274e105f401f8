import { FENBU_PORT_DEFAULT, isFenbuError, withoutCredentials } from '../base/index.ts'
import type { Address } from '../host/index.ts'
import { parseHosts } from './hosts.ts'
import { NACOS_PORT_DEFAULT } from './nacos/ports.ts'

/** Default ports of the schemes whose TLS begins with the connection. A database negotiates it, and reports a mismatch. */
const PORTS: Readonly<Record<string, number>> = {
  fenbu: FENBU_PORT_DEFAULT,
  zookeeper: 2181,
  amqp: 5672,
  amqps: 5671,
  redis: 6379,
  rediss: 6379,
  valkey: 6379,
  valkeys: 6379,
  etcd: 2379,
  consul: 8500,
  eureka: 8761,
  nacos: NACOS_PORT_DEFAULT,
  http: 80,
  https: 443,
}

/** The hosts of a URL, each with its port or the default one. There are none for a database or an invalid URL. */
export function addressesOf(url: string): readonly Address[] {
  const { scheme, hosts } = partsOf(url)
  try {
    return Object.hasOwn(PORTS, scheme) ? parseHosts(hosts, PORTS[scheme]) : []
  } catch (error) {
    if (!isFenbuError(error, 'HOST_ADDRESS_INVALID')) throw error
    return []
  }
}

/** A URL without a scheme is that of a fenbu server. */
export function partsOf(url: string): { readonly scheme: string; readonly hosts: string } {
  const [, name = 'fenbu', hosts = ''] = /^(?:(\w+):\/\/)?([^/?]*)/.exec(withoutCredentials(url)) ?? []
  return { scheme: name.toLowerCase(), hosts }
}
