using Microsoft.Extensions.Configuration;

namespace OrleansPbft.Admin.Tests;

/// <summary>An environment for tests.</summary>
internal static class Variables
{
    /// <summary>Takes names, each followed by its value.</summary>
    public static IConfiguration Of(params string[] namesAndValues) =>
        new ConfigurationBuilder()
            .AddInMemoryCollection(
                namesAndValues.Chunk(2).Select(static pair => KeyValuePair.Create(pair[0], (string?)pair[1]))
            )
            .Build();
}
