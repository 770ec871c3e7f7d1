using System.Text.Json.Serialization;

namespace OrleansPbft;

/// <summary>One page of the grains that a query of an index has found.</summary>
/// <param name="Keys">
/// The grains' keys, sorted by the indexed value and then by their UTF-8 bytes. A page of long keys may be shorter than
/// the limit.
/// </param>
/// <param name="Next">What to pass as <c>after</c> for the next page; null if this is the last one.</param>
/// <param name="Unindexed">See <see cref="IndexStatus.Unindexed"/>.</param>
public sealed record IndexPage(IReadOnlyList<string> Keys, string? Next, long Unindexed);

/// <summary>How far an index is filled. A <em>fill</em> adds the grains that were stored before the index existed.</summary>
/// <param name="Name">The name of the indexed property.</param>
/// <param name="State">Whether the index answers queries.</param>
/// <param name="Scanned">How many grains the fill has visited.</param>
/// <param name="Unindexed">
/// How many grains have a stored state from which the getter cannot compute a value, so that no query finds them. This
/// is normally 0, because a call that would leave such a state fails.
/// </param>
public sealed record IndexStatus(string Name, IndexState State, long Scanned, long Unindexed);

/// <summary>Whether an index answers queries.</summary>
[JsonConverter(typeof(JsonStringEnumConverter<IndexState>))]
public enum IndexState
{
    /// <summary>The fill is under way, and queries are refused.</summary>
    Filling,

    /// <summary>The fill waits, because the state has reached its quota, or the class would misread stored data.</summary>
    Paused,

    /// <summary>The index answers queries.</summary>
    Ready,
}
