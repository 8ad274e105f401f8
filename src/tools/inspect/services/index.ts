export { callMethod, createCaller, parseArguments } from './call.ts'
export { instancesOf } from './instances.ts'
export { fetchDescription, methodRow } from './methods.ts'
export { describeInstances, ServiceList } from './service-list.ts'
