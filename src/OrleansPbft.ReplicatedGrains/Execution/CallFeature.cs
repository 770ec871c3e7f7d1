using OrleansPbft.Services;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>The half of a feature that runs before ordering, and may use the application's classes (ADR 0086).</summary>
/// <remarks>An instance serves one snapshot, import or check, so its fields may cache what it has read.</remarks>
internal abstract class CallFeature
{
    /// <summary>The kinds of rows that the feature owns.</summary>
    public abstract RowKind[] Rows { get; }
}
