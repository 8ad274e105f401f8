import { clientTlsMaterial, type TlsOptions } from '../host/index.ts'

/** Checks fenbu's TLS options, and converts them to those of `tls.connect`. Throws `OPTION_…` and `HOST_TLS_INVALID`. */
export function nodeTlsOptions(tls: TlsOptions): object {
  return { ...clientTlsMaterial(tls), ...(tls.serverName !== undefined && { servername: tls.serverName }) }
}
