export const TOPIC = 'flights';
export const QUEUE = 'dispatchers';
export const PROCESSES = 4;
export const WORKERS_PER_PROCESS = 5;

export interface Flight {
  /** Its row in the data set. */
  readonly number: number;
  readonly distance: number;
}

export const alwaysFails = (number: number): boolean => number % 100 === 0;
export const failsOnce = (number: number): boolean => number % 10 === 5;
export const errorOf = (number: number): string => `flight ${number} is grounded`;
