// An entry file of its own, because only clients probe, and every server loads that of `host` when it starts.
export { type ClientTls, probeTls, TlsRefusals } from './tls-probe.ts'
