export { type ConfigId, readConfig, replaceConfig, watchConfig } from './config.ts'
export { nacosFindings } from './findings.ts'
export { NacosEngine } from './nacos.ts'
export {
  deregisterInstance,
  type ListedInstance,
  type NacosInstance,
  queryInstances,
  registerInstances,
  serviceNames,
  watchService,
} from './naming.ts'
export type { NacosSession } from './session.ts'
