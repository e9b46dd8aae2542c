import type { Acl, AclFilter, Operation } from '../../base/model/acl.ts';
import type { Grant } from '../../base/model/grants.ts';
import type { CallOptions, ForceOption } from './calls.ts';

/** A change of rights that is only planned. */
export interface AccessChange {
  /** The ACLs to create. */
  readonly createdAcls: readonly { readonly [field in keyof Acl]: string }[];
  /** The ACLs to delete. */
  readonly deletedAcls: readonly AclFilter[];
  /** The names of the users to delete. */
  readonly deletedUsers: readonly string[];
}

/** Retention in a topic stops at the oldest unfinished job of a queue. */
export interface RetentionHold {
  /** Name of the topic. */
  readonly topic: string;
  /** Name of the queue. */
  readonly queue: string;
}

/** `off` checks no rights, `audit` logs what it would deny, and `enforce` denies it. */
export type AccessMode = 'off' | 'audit' | 'enforce';

/** Whether a user has a right, and why. */
export interface AccessExplanation {
  /** What holds in the mode `enforce`. */
  readonly allowed: boolean;
  /** The cause, as a text for people. */
  readonly reason: string;
  /** The ACL that decides, if one does. */
  readonly acl?: Acl | undefined;
  /** Whether the cluster enforces rights. */
  readonly mode: AccessMode;
}

/** One operation on one of `topic`, `group`, `transactionalId` and `cluster`. */
export interface AccessQuestion {
  /** By default the caller. */
  readonly user?: string | undefined;
  /** The IP address from which the user would call. */
  readonly host?: string | undefined;
  /** What the user would do, such as `Read`. */
  readonly operation: Operation;
  /** Asks about this topic. */
  readonly topic?: string | undefined;
  /** Asks about this group or queue. */
  readonly group?: string | undefined;
  /** Asks about this transactional id. */
  readonly transactionalId?: string | undefined;
  /** True asks about the cluster itself. */
  readonly cluster?: boolean | undefined;
}

/** A client as the cluster sees it. */
export interface CallerDescription {
  /** A principal, such as `User:alice`. */
  readonly principal: string;
  /** The address that the broker sees. */
  readonly host: string;
  /** Whether the cluster enforces rights. */
  readonly mode: AccessMode;
}

/**
 * A user, a client id, both, or an IP address. `*` stands for each one that has no quota of its
 * own.
 */
export interface QuotaEntity {
  /** The name of a user, such as `alice`. */
  readonly user?: string | undefined;
  /** What an application gives to `connect` as `clientId`. */
  readonly clientId?: string | undefined;
  /** An IP address. It goes with neither `user` nor `clientId`. */
  readonly ip?: string | undefined;
}

/** For each second and broker. */
export interface QuotaRates<Rate = number> {
  /** Bytes that are written. */
  readonly producerByteRate?: Rate | undefined;
  /** Bytes that are read. */
  readonly consumerByteRate?: Rate | undefined;
  /** Partitions that are created or deleted. */
  readonly controllerMutationRate?: Rate | undefined;
  /** Only for an `ip`. */
  readonly connectionCreationRate?: Rate | undefined;
}

/** Whom a quota limits, and to which rates. */
export interface Quota extends QuotaEntity, QuotaRates {}

/** Options of `listRetentionHolds`. */
export interface RetentionHoldOptions extends CallOptions {
  /** All by default. */
  readonly topics?: readonly string[];
  /** Lists only the holds that this change would end. */
  readonly endedBy?: Partial<AccessChange>;
}

/** Options of the calls that can take a right away. */
export interface RevokeOptions extends CallOptions, ForceOption {
  /**
   * Is called first if queues will lose their last reader, and with it their hold on retention. If
   * it throws, nothing changes; otherwise that confirms the change, like `force`.
   */
  readonly onHoldsEnd?: (holds: readonly RetentionHold[]) => unknown;
}

/** A user that logs in with a password. */
export interface UserDescription {
  /** The user name, such as `alice`. */
  readonly name: string;
  /** How the password is hashed, for each SCRAM mechanism. */
  readonly passwords: readonly { readonly mechanism: string; readonly iterations: number }[];
}

/** The methods of `Admin` for users, rights and quotas. */
export interface AccessMethods {
  /** The name under which the cluster knows this client, and whether it enforces rights. */
  describeCaller(options?: CallOptions): Promise<CallerDescription>;

  /**
   * Creates a user without rights. The password does not leave this process, only a salted hash of
   * it.
   */
  createUser(name: string, password: string, options?: CallOptions): Promise<void>;

  /**
   * Gives a user another password. Its open streams and Kafka connections go on, but each new gRPC
   * call needs the new one.
   */
  setPassword(name: string, password: string, options?: CallOptions): Promise<void>;

  /** Deletes a user and its grants, and closes its connections. Its denials stay. */
  deleteUser(name: string, options?: RevokeOptions): Promise<void>;

  /** The users that have a password. Those with only a token or a certificate are not listed. */
  listUsers(options?: CallOptions): Promise<readonly UserDescription[]>;

  /** Creates the ACLs that the grants stand for, and returns them. To repeat it does no harm. */
  grant(grants: Grant | readonly Grant[], options?: RevokeOptions): Promise<Acl[]>;

  /** Deletes exactly the ACLs that `grant` would create, and returns those that there were. */
  revoke(grants: Grant | readonly Grant[], options?: RevokeOptions): Promise<Acl[]>;

  /**
   * Sorted by principal, then by resource. With `limit` the broker chooses which of them it
   * returns. `timeoutMs` holds for each 1,000.
   */
  listAcls(filter?: AclFilter, options?: CallOptions & { readonly limit?: number }): Promise<Acl[]>;

  /** Deletes the ACLs that the filter selects, and returns them. */
  deleteAcls(filter: AclFilter, options?: RevokeOptions): Promise<Acl[]>;

  /**
   * The queues for whose unfinished jobs retention waits, in topics whose settings you may read.
   */
  listRetentionHolds(options?: RetentionHoldOptions): Promise<readonly RetentionHold[]>;

  /** Says whether a user has a right, and why. Everybody may ask about their own rights. */
  explainAccess(question: AccessQuestion, options?: CallOptions): Promise<AccessExplanation>;

  /** Sets rates of a quota. Null removes one, and those that are left out stay. */
  setQuota(
    entity: QuotaEntity,
    rates: QuotaRates<number | null>,
    options?: CallOptions,
  ): Promise<void>;

  /** All quotas that are set. `*` names a default. */
  listQuotas(options?: CallOptions): Promise<Quota[]>;
}
