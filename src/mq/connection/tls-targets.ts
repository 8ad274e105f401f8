import type { TlsOptions } from '../../platform/host/index.ts'
import { resolveMqClientOptions } from '../options.ts'
import { parseMqUrl } from './url.ts'

/**
 * A broker URL without its parameters, and the TLS options that its client uses, for a probe of the handshake. Empty if the URL
 * relaxes the verification, because a probe would refuse a certificate that the client accepts.
 */
export function tlsTargetsOf(
  url: string,
  tls: TlsOptions | undefined,
): readonly { readonly url: string; readonly tls: TlsOptions | undefined }[] {
  const { shown, parameters } = parseMqUrl(url.trim())
  if (parameters.tls && parameters.tls.verification !== 'full') return []
  return [{ url: shown, tls: resolveMqClientOptions(tls ? { tls } : {}, parameters).tls }]
}
