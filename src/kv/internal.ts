// The data sets alone, for modules that `import 'fenbu'` loads. Their network clients load on the first call.
export type { ApType, ReadLevel } from '../protocols/data-sets/index.ts'
export type {
  ApCounter,
  ApDataSet,
  ApMap,
  ApOptions,
  ApPage,
  ApRegister,
  ApSet,
  ApStatus,
  ApValueOptions,
} from './data-sets/ap-data-sets.ts'
export type { DataCallOptions, DataListOptions } from './data-sets/arguments.ts'
export type {
  CpChange,
  CpDataSet,
  CpDeleteOptions,
  CpOperation,
  CpOptions,
  CpPage,
  CpPutOptions,
  CpReadOptions,
  CpResult,
  CpWatchOptions,
  CpWriteResult,
  Versioned,
} from './data-sets/cp-data-set.ts'
export { connectDataSets, type DataSets, type DataSetsOptions } from './data-sets/data-sets.ts'
