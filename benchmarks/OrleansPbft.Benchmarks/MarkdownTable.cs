namespace OrleansPbft.Benchmarks;

/// <summary>Prints a table row by row, in the form that the documents use.</summary>
internal static class MarkdownTable
{
    public static void PrintHead(params string[] titles)
    {
        Console.WriteLine();
        PrintRow(titles);
        Console.WriteLine($"|{string.Concat(Enumerable.Repeat("---|", titles.Length))}");
    }

    public static void PrintRow(params string[] cells) => Console.WriteLine($"| {string.Join(" | ", cells)} |");
}
