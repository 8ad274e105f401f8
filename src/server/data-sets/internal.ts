// For a standalone server, which loads the code of data sets only when a client or its own log needs them.
export { dataService, refusingMapService } from './data-service.ts'
export { AP_STREAM, DATA_GROUP } from './streams.ts'
