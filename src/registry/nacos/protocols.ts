// The metadata that tells an HTTP port from an RPC port. In Nacos, the services of all frameworks share their names.
import type { ListedInstance } from '../../platform/engines/nacos/index.ts'

/** The key of fenbu's own instance records. */
export const RECORDS_KEY = 'fenbu'

const SOURCE_KEY = 'preserved.register.source'
const SOURCE = 'SPRING_CLOUD'
/** The entry with which Spring Cloud Alibaba marks its instances. */
export const SPRING_CLOUD_METADATA: Readonly<Record<string, string>> = { [SOURCE_KEY]: SOURCE }

/** False for an instance of Dubbo or of fenbu's RPC. */
export function speaksHttp({ metadata }: ListedInstance): boolean {
  const isDubbo = 'dubbo.metadata.revision' in metadata || metadata['side'] === 'provider'
  return metadata[SOURCE_KEY] === SOURCE || !(isDubbo || RECORDS_KEY in metadata)
}
