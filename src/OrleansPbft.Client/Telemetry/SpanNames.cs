namespace OrleansPbft.Client;

/// <summary>The names of all spans. docs/reference/telemetry.md explains them.</summary>
internal static class SpanNames
{
    public const string Client = "client";
    public const string Read = "read";
    public const string Relay = "relay";
    public const string Forward = "forward";
    public const string Order = "order";
    public const string Endorse = "endorse";
    public const string Broadcast = "broadcast";
    public const string PrePrepare = "pre-prepare";
    public const string Prepare = "prepare";
    public const string Commit = "commit";
    public const string Execute = "execute";
    public const string Reply = "reply";
    public const string ViewChange = "view-change";
    public const string Checkpoint = "checkpoint";
    public const string StateTransfer = "state-transfer";
    public const string Recovery = "recovery";
}

/// <summary>The grains that spans are named after.</summary>
internal static class GrainNames
{
    public const string Client = "ClientGrain";
    public const string Leader = "LeaderGrain";
    public const string Replica = "ReplicaGrain";
}
