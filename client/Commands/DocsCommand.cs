namespace OrleansPbft.ClientConsole.Commands;

/// <summary>docs: prints the <see cref="Manual"/>.</summary>
internal static class DocsCommand
{
    private static IEnumerable<string> PageNames => Manual.Pages.Select(static page => page.Name);

    public static Command Create(CommandContext context)
    {
        var command = new Command("docs", "Print a page of the manual, or list the pages.");
        var page = command.AddOptionalArgument<string>(
            "page",
            "The page's name, such as health, or the target of a link in another page, such as health.md#overload."
        );
        var section = command.AddOptionalArgument<string>("section", "Print only this section, such as overload.");
        page.CompletionSources.Add(static _ => PageNames);
        return context.WithAction(command, parse =>
            parse.GetValue(page) is { } target ? Print(target, parse.GetValue(section)) : List()
        );
    }

    private static CommandOutput List()
    {
        var pages = Manual
            .Pages.Select(static page => new
            {
                page.Folder,
                page.Name,
                Title = page.ReadTitle(),
            })
            .ToList();
        var width = pages.Max(static page => page.Name.Length);
        var lines = pages
            .GroupBy(static page => page.Folder, page => $"  {page.Name.PadRight(width)}  {page.Title}")
            .SelectMany(static folder => folder.Prepend($"{folder.Key}:").Append(""));
        return CommandOutput.Done(lines.Append("'pbft docs PAGE' prints a page."), new { pages });
    }

    private static CommandOutput Print(string target, string? section)
    {
        var link = target.Split('#', 2);
        var name = Path.GetFileNameWithoutExtension(link[0]);
        var page = Manual.Pages.FirstOrDefault(page => page.Name.Equals(name, StringComparison.OrdinalIgnoreCase))
            ?? throw new UsageException(
                $"The console has no page '{name}'.{Spelling.Question(name, PageNames)} 'pbft docs' lists its pages. "
                    + "Samples and the contributors' pages are only on the site and in the repository."
            );
        section ??= link.ElementAtOrDefault(1);
        var text = section is null ? page.Read() : ReadSection(page, section);
        return CommandOutput.Bytes(Encoding.UTF8.GetBytes(text), new { page = page.Name, text });
    }

    private static string ReadSection(ManualPage page, string name)
    {
        var sections = page.ReadSections().ToList();
        return sections.Find(section => section.Name.Equals(name, StringComparison.OrdinalIgnoreCase)).Text
            ?? throw new UsageException(
                $"The page {page.Name} has no section '{name}'. "
                    + (
                        sections is []
                            ? "Leave that word out."
                            : $"It has: {string.Join(", ", sections.Select(static section => section.Name))}."
                    )
            );
    }
}
