using System.Text.RegularExpressions;
using Microsoft.OpenApi;

namespace OrleansPbft.Tests.Reference;

/// <summary>Generates http-api.md from the OpenAPI document. The tag of a route chooses its block.</summary>
public sealed partial class HttpReferenceTests
{
    [Fact]
    [Trait("Category", "Long")] // like ReleasedApiTests, whose silo it shares
    public async Task The_page_is_current()
    {
        var routes =
            from path in (await ServedApi.OfMemberAsync()).Document.Paths
            from operation in path.Value.Operations!
            orderby path.Key
            group ItemOf($"{operation.Key} {path.Key}", operation.Value) by operation.Value.Tags!.First().Name!;

        GeneratedPage.AssertCurrent(
            "http-api",
            routes.ToDictionary(
                static tag => tag.Key.ToLowerInvariant().Replace(' ', '-'),
                static tag => tag.AsEnumerable()
            )
        );
    }

    private static string ItemOf(string route, OpenApiOperation operation)
    {
        Assert.False(string.IsNullOrEmpty(operation.Summary), $"{route} has no summary.");
        var query = string.Join(
            '&',
            from parameter in operation.Parameters ?? []
            where parameter.In == ParameterLocation.Query
            select $"{parameter.Name}="
        );
        var text = Quoted().Replace($"{operation.Summary} {operation.Description}".TrimEnd(), "`$1`");
        return GeneratedPage.Item([$"{route}?{query}".TrimEnd('?')], text);
    }

    [GeneratedRegex(@"(?<!\w)'([^' ]+)'")]
    private static partial Regex Quoted();
}
