/** Name of the CP data sets' consensus group, of its stream in the log and of its snapshot directory. */
export const DATA_GROUP = 'data'
/** Name of the AP data sets' stream in the log, of their snapshot directory and of their peer messages. */
export const AP_STREAM = 'data-ap'
