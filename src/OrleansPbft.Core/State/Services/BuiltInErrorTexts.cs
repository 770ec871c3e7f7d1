namespace OrleansPbft;

/// <summary>The sentence for each code of a <see cref="BuiltInError"/>.</summary>
/// <remarks>
/// No sentence is replicated, so any release may improve one. The codes and the order of their arguments are frozen.
/// The table is in this project because results, exceptions and the checks of options all need it.
/// </remarks>
internal static class BuiltInErrorTexts
{
    /// <summary>A line with # heads a group. In <c>{0:bytes}</c>, the words name the argument for the manual.</summary>
    internal const string Table = """
        # Any service
        service-unknown: The operation does not begin with the number of one of the cluster's {0:number of services} services.
        program-not-agreed: The replicas have yet to agree on their program.
        mixed-request: Calls of grains cannot share a request with those of another service. Send them separately.

        # Key-value store
        operation-malformed: The operation is malformed.
        operation-empty: The operation is empty.
        operation-not-read-only: The operation is not read-only.
        operation-unknown: The operation code {0:operation code} is unknown.
        range-limit-invalid: The limit is {0:requested entries}; 1 to {1:limit} is allowed.
        value-too-long: The value has {0:bytes} bytes; the limit is {1:limit}.
        key-empty: The key is empty.
        key-too-long: The key has {0:bytes} bytes; the limit is {1:limit}.
        key-not-utf8: The key is not UTF-8.
        key-has-control-character: The key has the control character U+{0:code point in 4 hexadecimal digits}.
        state-full: The state has reached its quota, and this call would make it larger. Reads and deletions work. Delete something, or have MaxStateMiB raised.
        member-share-full: The member {0:member} has used its share of the state's quota, and this call would make it larger. Reads and deletions work. Delete something, or have MaxStateMiB or MaxMemberMiB raised.

        # Ledger
        ledger-command-malformed: This is no command for the ledger.
        erasure-not-read-only: Erasing is not read-only.
        signature-not-ordered: Only a single replica answers this.
        entry-unknown: The ledger has no entry {0:index}.
        entry-not-retained: The replicas no longer retain the entry {0:index}. A folder that 'pbft ledger audit' keeps may have it.
        tiles-invalid: There are no such tiles.
        tiles-not-retained: The replicas no longer retain these tiles.
        tiles-unknown: The ledger does not have these tiles.
        offset-negative: The offset is negative.
        page-limit-invalid: A page has 1 to {0:limit} entries.
        no-key-value-store: This cluster has no key-value store.
        no-signing-key: This replica has no key.
        entry-is-erasure: This entry records an erasure, so it cannot be erased.
        no-role-authority: This cluster has no role authority, so nobody can erase bodies. They go when the retention ends.
        not-role-authority: Only the role authority ({0:the authority's ids}) may erase bodies, and the client {1:client id} is not it.
        entry-permanent: This entry is about names, roles, listed keys, the configuration or scheduled work, so it cannot be erased.
        entry-of-other-domain: The authority of {0:the eraser's domain} may erase only the calls of its own organisation, and this is not one.
        owners-pending: The owners of the grains of {0:the grain type} are being computed, so it is not known yet who may read this entry. Try again later.

        # Access list
        operation-null: The operation is null.
        json-malformed: The operation is not valid JSON for this service. Names are in camel case, none may be missing or unknown, $type comes first, and an argument nests at most 30 levels deep.
        sender-not-permanent: Only the clients in the cluster file may change the list.
        list-command-not-read-only: Only listing is a query.
        client-id-malformed: A client's id has 32 hexadecimal digits, in lower case.
        listed-name-malformed: A client's name has 1 to 64 ASCII letters, digits and the signs - _ . @ :.
        too-many-clients: You have allowed {0:limit} clients, which is the limit.
        client-permanent: {0:name} is in the cluster file, and stays on the list.
        client-of-other-owner: {0:name} was allowed by {1:name of the client that allowed it}, and only that client can change this.
        consent-missing: The key {0:client id} has not consented to {1:name}. Its holder runs 'pbft keys consent FILE {1}', or KeyConsent.Create. Give the result to the console in place of the client, or to EnrollClientAsync.

        # Configuration commands
        configuration-command-malformed: This is no command for the configuration.
        configuration-command-not-read-only: Only reading is a query.
        epoch-ended: Epoch {0:epoch} has just ended. Try again.
        member-unknown: {0:member} is no member in epoch {1:epoch}.
        program-not-declared: The replicas have yet to agree on their program. Start a quorum of silos.
        proposal-out-of-turn: The proposal is a replay or out of turn: the next one of {0:member} is {1:id of its next proposal}.
        proposal-of-other-epoch: The proposal is stale: it was made for epoch {0:the proposal's epoch}, and this is epoch {1:current epoch}. Make it again.
        proposal-already-open: {0:member} has an open proposal already. Withdraw {1:proposal} first.
        proposal-already-approved: {0:member} has approved {1:proposal} already.
        not-proposer: Only {0:proposer} can withdraw {1:proposal}.
        proposal-not-approved: A silo can be ready for {0:proposal} only once it is approved.
        silo-already-ready: The silo of {0:member} is ready already.
        readiness-not-signed: This is not signed for this round with the identity key that {0:member} is to have.
        renewal-of-other-epoch: The request was made for epoch {0:the request's epoch}, and this is epoch {1:current epoch}. Make it again.
        renewal-expired: The request has expired. Make it again.
        voting-key-malformed: The key is malformed.
        voting-key-unchanged: {0:member} has this voting key already.
        program-already-agreed: The program is agreed already. 'pbft cluster upgrade' changes it.
        declaration-not-signed: This is a replay, or not signed with the identity key of {0:member}.
        program-malformed: This is no program.
        key-used-before: The key {0:fingerprint} was used before. Make a new one.
        member-key-not-proven: Nothing proves that {0:member} holds the key {1:fingerprint}.
        too-many-new-keys: A proposal adds at most {0:limit} keys of clients and authorities. Make several.
        key-not-inherited: {0:client id} is no inherited key. 'pbft keys list' shows those.
        command-not-signed: This is not signed with the administrator's key that {0:member} has in epoch {1:epoch}.
        proposal-withdrawn: The proposal {0:proposal} was withdrawn.
        proposal-took-effect: The proposal {0:proposal} took effect in epoch {1:epoch}.
        proposal-stale: The proposal {0:proposal} became stale with epoch {1:epoch}.
        proposal-unknown: There is no open proposal with this id.
        too-many-renewals: {0:member} has replaced its voting key {1:limit} times within a day, and can do so again at {2:time in UTC at which the next is allowed}.
        authority-key-not-proven: Nothing proves that the authority of {0:domain} holds the key {1:client id}. Its holder runs 'pbft keys consent FILE {0} --authority'. Give the result in place of the id.
        client-key-not-proven: Nothing proves that {0:name} holds the key {1:client id}. Give the line that 'pbft keys client' has printed, unchanged.

        # Configuration changes
        proposal-too-long: A proposal has at most {0:limit} characters. Make several.
        proposal-empty: The proposal changes nothing.
        setting-fixed: {0:setting} cannot change.
        setting-unchanged: {0:setting} does not change. Leave it out.
        format-version-invalid: FormatVersion can only be raised to {0:next version}, in a proposal that changes nothing else.
        option-lowered: {0:option} can only be raised, because sessions and requests may need what it allows now.
        ledger-fixed: Whether a cluster keeps a ledger is decided when it is founded. LedgerMiB cannot change from or to 0.
        no-access-list: This cluster serves all clients, so it has no list.
        last-client-removed: The last client cannot be removed.
        silo-client-removed: The silo of {0:member} needs its client, to confirm proposals. To replace that key, add another under the same name.
        program-without-protocol: A program names its version of the protocol. 'pbft cluster upgrade propose' makes such a proposal.
        too-few-members-stay: Only {0:staying members} members would stay as they are, and {1:required members} must, to pass on the state and to form a quorum. Change fewer members at a time.
        role-authority-fixed: Whether a cluster has a role authority without a domain is decided when it is founded. Write a domain as "domain=bank keys=ID roles=teller,auditor".
        domain-owner-changed: The domain {0:domain} stays with {1:member} for ever. You can take away its keys and roles.
        name-of-former-member: The domain {0:domain} belongs to a former member {1:member}, so nobody can take that name. Choose another.
        name-of-client: The cluster has a client {0:name} already. The new member needs another name.

        # Configuration settings
        configuration-invalid: The configuration is not valid.
        configuration-too-long: A configuration has at most {0:limit} characters.
        setting-without-value: A setting has no value.
        setting-unknown: '{0:setting}' is not a setting of this cluster.
        setting-missing: The setting {0:setting} is missing.
        number-malformed: {0:setting} ('{1:value}') must be a number.
        digest-malformed: {0:setting} must have 64 hexadecimal digits.
        client-ids-malformed: {0:setting} must have client ids in lower case, with commas, ascending.
        public-key-malformed: {0:setting} is not a P-256 public key in 128 hexadecimal digits.
        address-malformed: {0:setting} ('{1:value}') must be host:port, such as example.org:7000.
        cluster-id-malformed: {0:setting} must have 32 hexadecimal digits.
        setting-misspelled: {0:setting} must be spelled '{1:canonical value}'.
        service-names-invalid: The services' names must have 1 to {0:limit} characters.
        recovered-sequence-invalid: {0:setting} must be a multiple of CheckpointInterval.
        member-name-malformed: A member's name has 1 to 64 letters, digits, dots, dashes and underscores.
        member-count-invalid: A cluster has 4 to {0:limit} members, or 1 for development, but not {1:members}.
        client-name-malformed: A client's name has 1 to 64 letters, digits, dots, dashes and underscores.
        removal-without-name: The members approve each removal by its name.
        domain-without-member: The domain {0:domain} can have keys and roles only while it belongs to a member. Give a new domain member=NAME.
        domain-name-taken: The domain {0:domain} belongs to {1:member}, so no other member or client can have that name.
        member-name-duplicate: Two members have the name {0:name}.
        member-address-duplicate: Two members have the address {0:address}.
        member-key-duplicate: The key {0:fingerprint} is used twice.
        client-key-duplicate: Two clients have the key {0:fingerprint}.
        role-authority-invalid: Role authorities must be client ids, or domains.
        domain-name-malformed: '{0:name}' is not a domain, which has 1 to 64 small letters, digits, dots, dashes and underscores.
        domains-incomplete: Either all role authorities of a cluster have a domain, or none has.
        domain-key-duplicate: The key {0:client id} is in two domains. Give each domain a key of its own.
        authority-id-malformed: '{0:text}' is not a client id, which has 32 hexadecimal digits. 'pbft keys id FILE' prints the id of a key file.
        role-malformed: A role has 1 to 64 ASCII letters, digits and the signs - _ . @ :.
        domain-field-unknown: A domain has keys, roles and a member, but no '{0:field}'.

        # Configuration options
        option-out-of-range: {0:option} ({1:value}) must be {2:minimum} to {3:maximum}.
        option-too-small: {0:option} ({1:value}) must be {2:minimum} or more.
        log-window-invalid: LogWindow ({0:LogWindow}) must be at least twice CheckpointInterval ({1:CheckpointInterval}), and at most {2:maximum}.
        pipeline-invalid: Pipeline ({0:Pipeline}) must be 1 to LogWindow ({1:LogWindow}).
        batch-bytes-invalid: MaxBatchBytes ({0:MaxBatchBytes}) must be at least MaxRequestBytes ({1:MaxRequestBytes}), and at most {2:maximum}.
        result-bytes-invalid: MaxResultBytes ({0:MaxResultBytes}) must be at least {1:minimum} for MaxOperationsPerRequest ({2:MaxOperationsPerRequest}).
        reply-bytes-invalid: MaxSessionReplyBytes ({0:MaxSessionReplyBytes}) must be at least twice MaxResultBytes ({1:MaxResultBytes}), and at most {2:maximum}.
        pending-bytes-invalid: MaxPendingBytes ({0:MaxPendingBytes}) must be at least MaxRequestBytes ({1:MaxRequestBytes}).
        """;

    /// <summary>The sentences by code. A number in braces stands for the argument with that index.</summary>
    public static IReadOnlyDictionary<string, string> ByCode { get; } =
        Table
            .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
            .Where(static line => line[0] != '#')
            .Select(static line => line.Split(": ", 2))
            .ToDictionary(static parts => parts[0], static parts => parts[1], StringComparer.Ordinal);

    /// <summary>Never throws: a newer replica may send an unknown code, and the ledger may cut off arguments.</summary>
    public static string Format(string code, string[] arguments) =>
        ByCode.TryGetValue(code, out var text)
            ? string.Concat(
                text.Split('{', '}')
                    .Select((part, i) => i % 2 == 0 ? part : arguments.ElementAtOrDefault(part[0] - '0') ?? "...")
            )
            : $"The replicas gave the error {code}({string.Join(", ", arguments)}), which this release does not know.";
}
