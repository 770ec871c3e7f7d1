using System.ComponentModel;
using Microsoft.AspNetCore.Mvc;
using OrleansPbft.Client;

namespace OrleansPbft.Server;

/// <summary>A <see cref="RangeQuery"/> in the query string of a URL.</summary>
internal sealed record RangeParameters(
    [FromQuery(Name = "value"), Description("The value, or the leading parts of a tuple, one after the other.")]
        string[]? Values,
    [FromQuery(Name = "prefix"), Description("The text with which the next part begins.")] string? Prefix,
    [FromQuery(Name = "from"), Description("The inclusive lower bound of the next part.")] string? From,
    [FromQuery(Name = "before"), Description("The exclusive upper bound of the next part.")] string? Before,
    [FromQuery(Name = "descending"), Description("True to begin with the largest value.")] bool? Descending
)
{
    public RangeQuery ToQuery() => new(Values ?? [], Prefix, From, Before, Descending ?? false);
}
