namespace OrleansPbft.ClientConsole;

/// <summary>Draws tables and text. On a terminal tables have lines and colours. Otherwise they are plain columns.</summary>
internal static class Screen
{
    // So wide that no line is wrapped if a program reads the output.
    private const int MaxWidth = 400;

    // The start of a command that an answer or error recommends.
    private const string Command = "dotnet run";

    public static Color Good => Color.Green;

    public static Color Warning => Color.Yellow;

    public static Color Bad => Color.Red;

    public static Table Table(ConsoleIo io, params ReadOnlySpan<string> columns)
    {
        var table = new Table { Border = io.WritesTerminal ? TableBorder.Simple : TableBorder.None };
        foreach (var heading in columns)
        {
            var column = new TableColumn(new Text(heading));
            // Two spaces separate the columns. On a wide terminal there are three.
            if (!io.WritesTerminal)
                column.Padding = new(0, 0, 2, 0);
            else if (io.IsNarrow)
                column.Padding = new(0, 0, 1, 0);
            table.AddColumn(column);
        }

        return table;
    }

    /// <summary>Creates a cell or a line. The text is escaped before layout, because escaping changes its width.</summary>
    public static Text Cell(object value, Color? colour = null) =>
        new(
            TerminalText.EscapeLine(Convert.ToString(value, CultureInfo.InvariantCulture)!),
            colour is { } foreground ? new Style(foreground) : Style.Plain
        );

    /// <summary>Breaks long lines at spaces, because a terminal would break them within words.</summary>
    /// <remarks>
    /// Continuation lines are indented, so that untrusted text cannot pose as a new line. A suggested command is never
    /// broken, so that it can be copied.
    /// </remarks>
    public static string Wrap(string text, int columns) =>
        string.Join('\n', text.Split('\n').SelectMany(line => WrapLine(line, columns)));

    private static IEnumerable<string> WrapLine(string line, int columns)
    {
        var indent = Math.Max(2, line.AsSpan(0, Math.Min(line.Length, columns / 2)).LastIndexOf("  ") + 2);
        while (line.Length > columns)
        {
            var command = line.IndexOf(Command, StringComparison.Ordinal);
            var end = line.AsSpan(0, command < 0 ? columns + 1 : Math.Min(columns + 1, command)).LastIndexOf(' ');
            if (end < indent)
                break; // the first word is too long
            yield return line[..end].TrimEnd();
            line = new string(' ', indent) + line[(end + 1)..].TrimStart();
        }

        yield return line;
    }

    /// <summary>Draws parts below each other, for standard output.</summary>
    public static string Draw(ConsoleIo io, params IEnumerable<IRenderable> parts)
    {
        using var writer = new StringWriter(CultureInfo.InvariantCulture) { NewLine = "\n" };
        var console = On(io, writer, io.HasColour ? AnsiSupport.Yes : AnsiSupport.No);
        foreach (var part in parts)
        {
            console.Write(part);
            if (part is Text)
                writer.WriteLine();
        }

        return string.Join('\n', writer.ToString().Split('\n').Select(static line => line.TrimEnd())).TrimEnd();
    }

    /// <summary>Makes a console to draw on.</summary>
    public static IAnsiConsole On(ConsoleIo io, TextWriter writer, AnsiSupport ansi)
    {
        var console = AnsiConsole.Create(
            new()
            {
                Ansi = ansi,
                ColorSystem = io.HasColour ? ColorSystemSupport.Standard : ColorSystemSupport.NoColors,
                Interactive = ansi == AnsiSupport.Yes ? InteractionSupport.Yes : InteractionSupport.No,
                Out = new AnsiConsoleOutput(writer),
            }
        );
        console.Profile.Width = Math.Min(io.Columns, MaxWidth);
        console.Pipeline.Attach(new Escaping());
        return console;
    }

    /// <summary>
    /// Escapes all text that is drawn. The writer cannot do that, because it must not escape colours and cursor
    /// movements.
    /// </summary>
    private sealed class Escaping : IRenderHook
    {
        public IEnumerable<IRenderable> Process(RenderOptions options, IEnumerable<IRenderable> renderables) =>
            renderables.Select(static part => new Escaped(part));
    }

    private sealed class Escaped(IRenderable drawn) : IRenderable
    {
        public Measurement Measure(RenderOptions options, int maxWidth) => drawn.Measure(options, maxWidth);

        public IEnumerable<Segment> Render(RenderOptions options, int maxWidth) =>
            drawn
                .Render(options, maxWidth)
                .Select(static part => part.IsControlCode ? part : new(TerminalText.Escape(part.Text), part.Style));
    }
}
