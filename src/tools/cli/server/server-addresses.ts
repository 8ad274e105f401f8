import { FENBU_PORT_DEFAULT, withoutCredentials } from '../../../platform/base/index.ts'
import { formatAddress, parseAddress } from '../../../platform/host/index.ts'
import { cliError } from '../errors.ts'

/** The `host:port` of each server in `fenbu://a,b:7431` or `a:7430,b:7431`, for commands that administer whole servers. */
export function serverAddresses(url: string): readonly string[] {
  const [, scheme, hosts] = /^(fenbu:\/\/)?([^/@?#]+)\/?$/i.exec(url.trim()) ?? []
  if (hosts === undefined)
    throw cliError(
      'CLI_ARGUMENT_INVALID',
      `${withoutCredentials(url)} is not fenbu://host:port without user and path; this command covers the whole server, and authenticates with its secret or certificate`,
    )
  const port = scheme === undefined ? undefined : FENBU_PORT_DEFAULT
  return hosts.split(/\s*,\s*/).map((host) => formatAddress(parseAddress(host, port)))
}
