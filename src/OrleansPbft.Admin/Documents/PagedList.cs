using System.Runtime.CompilerServices;
using System.Text.Json.Serialization.Metadata;

namespace OrleansPbft.Admin;

/// <summary>Reads a list of the HTTP API in which each page has the <c>after</c> of the next.</summary>
internal static class PagedList
{
    /// <summary>Reads the items of all pages, as the silo's operator.</summary>
    public static async IAsyncEnumerable<TItem> FetchAsync<TPage, TItem>(
        Uri silo,
        string path,
        JsonTypeInfo<TPage> type,
        Func<TPage, (TItem[] Items, string? Next)> split,
        [EnumeratorCancellation] CancellationToken cancelled
    )
    {
        for (var query = ""; query is not null; )
        {
            var (items, next) = split(await SiloHttp.GetAsync(silo, path + query, type, cancelled));
            foreach (var item in items)
                yield return item;
            query = next is null ? null : $"?after={Uri.EscapeDataString(next)}";
        }
    }
}
