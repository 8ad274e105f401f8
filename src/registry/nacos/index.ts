// For the layouts of other frameworks. Only a `nacos:` URL loads this file.
export {
  NACOS_WEIGHT_UNIT,
  type NacosLayout,
  type NacosView,
  type OwnAtAddress,
  scaledWeight,
  servicesIn,
} from './layout.ts'
export { SPRING_CLOUD_METADATA, speaksHttp } from './protocols.ts'
