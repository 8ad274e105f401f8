export { openRecordTable, RECORD_TABLE } from './record-table.ts'
