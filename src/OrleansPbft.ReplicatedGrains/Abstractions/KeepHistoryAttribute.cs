namespace OrleansPbft;

/// <summary>
/// Makes each grain of a class keep its history: who changed it, when, through which method, with the new values and
/// the events. The history counts against the quota, and outlives <c>DeleteGrain</c>.
/// </summary>
/// <example>
/// <code>
/// [KeepHistory]
/// [AllowRead(GrainData.History | GrainData.Events, OwnerOnly = true)]
/// public sealed class Account : ReplicatedGrain, IAccount { /* ... */ }
/// </code>
/// </example>
[AttributeUsage(AttributeTargets.Class)]
public sealed class KeepHistoryAttribute : Attribute
{
    internal const int MaxDays = 36_500;

    /// <summary>
    /// After how many days an entry expires, up to 36,500. The default of 0 keeps entries for ever. After an upgrade, a
    /// new value also applies to all existing entries.
    /// </summary>
    public int Days { get; set; }
}
