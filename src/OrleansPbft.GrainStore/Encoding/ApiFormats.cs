namespace OrleansPbft.GrainStore;

/// <summary>The stored forms of types that the client library declares. Those types may change, and these forms do not.</summary>
internal static class ApiFormats
{
    public static RecordFormat<UserGrant> Grant { get; } =
        Formats.Of<UserGrant>(
            static (ref c, r) => new(c.Of("domain"u8, r?.Domain), c.Of("roles"u8, r?.Roles.ToArray()))
        );

    public static RecordFormat<ClientInfo> ClientInfo { get; } =
        Formats.Of<ClientInfo>(
            static (ref c, r) =>
                new(c.Of("id"u8, r?.Id, Formats.Client), c.Of("name"u8, r?.Name), c.Of("roles"u8, r?.Roles.ToArray()))
                {
                    Users = c.Of("users"u8, r?.Users, Grant, Presence.Optional),
                    Domain = c.Of("domain"u8, r?.Domain, Presence.Optional),
                    IsRelayed = c.Of("isRelayed"u8, r?.IsRelayed, Presence.Optional),
                    IsMovedFromServer = c.Of("isMovedFromServer"u8, r?.IsMovedFromServer, Presence.Optional),
                }
        );

    public static RecordFormat<GrainUser> User { get; } =
        Formats.Of<GrainUser>(static (ref c, r) => new(c.Of("name"u8, r?.Name), c.Of("roles"u8, r?.Roles)));

    public static RecordFormat<FailedWorkCount> FailedWorkCount { get; } =
        Formats.Of<FailedWorkCount>(static (ref c, r) => new(c.Of("kept"u8, r?.Kept), c.Of("gaps"u8, r?.Gaps)));

    public static RecordFormat<IndexState> IndexState { get; } =
        Formats.AsName<IndexState>(["Filling", "Paused", "Ready"]);

    public static RecordFormat<IndexStatus> IndexStatus { get; } =
        Formats.Of<IndexStatus>(
            static (ref c, r) =>
                new(
                    c.Of("name"u8, r?.Name),
                    c.Of("state"u8, r?.State, IndexState),
                    c.Of("scanned"u8, r?.Scanned),
                    c.Of("unindexed"u8, r?.Unindexed)
                )
        );

    public static RecordFormat<HistoryCause> Cause { get; } =
        Formats.AsName<HistoryCause>(["Call", "OneWayCall", "Reminder", "StreamItem", "OutboxCallback", "Upgrade"]);

    public static RecordFormat<HistoryNotes> Notes { get; } =
        Formats.AsName<HistoryNotes>(
            ["None", "Deleted", "ErasedHistory", "FollowsGap", "Continued", "Abridged", "CallerRevoked"],
            isFlags: true
        );

    public static RecordFormat<HistoryChangeKind> ChangeKind { get; } =
        Formats.AsName<HistoryChangeKind>(["Set", "Removed", "Cleared"]);

    public static RecordFormat<HistoryCaller> Caller { get; } =
        Formats.Of<HistoryCaller>(
            static (ref c, r) =>
                new(
                    c.Of("client"u8, r?.Client, Formats.Client),
                    c.Of("clientName"u8, r?.ClientName),
                    c.Of("user"u8, r?.User)
                )
                {
                    Relay = c.Of("relay"u8, r?.Relay, Formats.ClientOrNull),
                    RelayName = c.Of("relayName"u8, r?.RelayName),
                },
            isMap: false
        );
}
