namespace OrleansPbft.Server;

/// <summary>A <see cref="RangeQuery"/> in the query string of a URL.</summary>
/// <remarks>With constructor parameters in place of the properties, ASP.NET Core fails to write the OpenAPI document.</remarks>
internal sealed class RangeParameters
{
    [FromQuery(Name = "value"), Description("The value, or the leading parts of a tuple, one after the other.")]
    public string[]? Values { get; set; }

    [FromQuery(Name = "prefix"), Description("The text with which the next part begins.")]
    public string? Prefix { get; set; }

    [FromQuery(Name = "from"), Description("The inclusive lower bound of the next part.")]
    public string? From { get; set; }

    [FromQuery(Name = "before"), Description("The exclusive upper bound of the next part.")]
    public string? Before { get; set; }

    [FromQuery(Name = "descending"), Description("True to begin with the largest value.")]
    public bool? Descending { get; set; }

    public RangeQuery ToQuery() => new(Values ?? [], Prefix, From, Before, Descending ?? false);
}
