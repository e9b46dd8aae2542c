import type { Member } from '../../raft/configuration.ts';

export const memberKey = ({ id, directoryId }: Member): string => `${id} ${directoryId}`;
