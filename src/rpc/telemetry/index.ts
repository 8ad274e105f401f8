export { consumerSpans } from './consumer-spans.ts'
export { durationSamples } from './duration-samples.ts'
export { providerSpans } from './provider-spans.ts'
export type { ConsumerSpan, ConsumerSpans, ProviderSpan, ProviderSpans } from './spans.ts'
