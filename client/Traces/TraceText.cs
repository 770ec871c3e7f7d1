namespace OrleansPbft.ClientConsole.Traces;

/// <summary>Draws a trace as text. Replicas are columns and messages are rows, ordered by time. Phases and events follow.</summary>
/// <remarks>Large diagrams have one row for all messages of a kind from the same replica.</remarks>
internal sealed class TraceText
{
    /// <summary>The most messages that get a row each by default.</summary>
    public const int MaxRows = 48;

    private const int TimeWidth = 12;
    private const int KindWidth = 14;
    private const int DurationWidth = 10;
    private const int WideLane = 16;
    private const int LabelledLane = 14; // the narrowest replica column in which each arrow can have a label
    private const int NarrowLane = 4;
    private const int PhaseWidth = 13;
    private const int ReplicaWidth = 10;

    private readonly TraceDocument _trace;
    private readonly bool _eachMessage;
    private readonly int _columns;
    private readonly List<string> _lines = [];
    private readonly bool _hasClient;
    private readonly int _lane;

    private TraceText(TraceDocument trace, bool eachMessage, int columns)
    {
        _trace = trace;
        _eachMessage = eachMessage;
        _columns = columns;
        _hasClient = trace.Messages.Any(static message =>
            message.From == TraceMessageDocument.Client || message.To == TraceMessageDocument.Client
        );
        var gaps = Math.Max(1, ColumnOf(trace.Replicas - 1, 1));
        var room = columns - TimeWidth - DurationWidth;
        var widest = eachMessage ? WideLane : NarrowLane;
        _lane = Math.Min(widest, room / gaps);
        if (!HasLabels)
            _lane = Math.Clamp((room - KindWidth) / gaps, NarrowLane - 1, widest);
    }

    /// <summary>True if the arrows have labels. Otherwise the kinds of the messages are in a column of their own.</summary>
    private bool HasLabels => _lane >= LabelledLane;

    /// <summary>Draws a trace, line by line.</summary>
    /// <param name="eachMessage">Whether every message gets a row, however many there are.</param>
    public static IEnumerable<string> Draw(TraceDocument trace, bool eachMessage, int columns) =>
        new TraceText(trace, eachMessage || trace.Messages.Length <= MaxRows, columns).Draw();

    private List<string> Draw()
    {
        WriteHead();
        WriteLaneNames();
        if (_eachMessage)
            DrawMessages();
        else
            DrawSenders();
        WritePhases();
        foreach (var what in _trace.Events)
            Line($"{Milliseconds(what.AtUs), TimeWidth - 2}  replica {what.Replica} {what.Text}");
        return _lines;
    }

    private void WriteHead()
    {
        Line(_trace.Title);
        var digest = _trace.Digest is { } known ? $"digest {known}, " : "";
        var end = _trace.Complete ? "complete" : "not complete";
        Line($"{digest}{end}, {Milliseconds(_trace.DurationUs)} ms from {_trace.Start:yyyy-MM-dd HH:mm:ss.ffffff}");
        if (_trace.TraceId is { } trace)
            Line($"OpenTelemetry trace {trace}");
        var unknown = _trace.Replicas - _trace.Hosted.Length;
        if (unknown > 0)
            Line(
                $"reported by the silos of replicas {string.Join(", ", _trace.Hosted)}. Messages between the other {unknown} are unknown"
            );
        var missing = _trace.Messages.Count(static message => message.Mark == TraceMessageDocument.Missing);
        var lying = _trace.Messages.Count(static message => message.Mark == TraceMessageDocument.Lying);
        if (missing + lying > 0)
            Line($"{missing} missing, {lying} lying");
        Line("");
    }

    private void DrawMessages()
    {
        foreach (var message in _trace.Messages)
        {
            var row = Lanes();
            DrawArrow(row, message);
            WriteRow(message, row, Comment(message));
        }
    }

    private void DrawSenders()
    {
        foreach (var group in _trace.Messages.GroupBy(static message => (message.Kind, message.From)))
        {
            var row = Lanes();
            row[ColumnOf(group.Key.From, _lane)] = 'o';
            foreach (var message in group)
                row[ColumnOf(message.To, _lane)] = HeadOf(message);
            WriteRow(
                group.First(),
                row,
                string.Join(
                    "; ",
                    group.Select(static message => message.Note).OfType<string>().Distinct(StringComparer.Ordinal)
                )
            );
        }

        Line("");
        Line(
            "o sent, > arrived, ? unknown, x missing, ! lying, # differing, r sent again; --all shows a row for each message"
        );
    }

    /// <summary>Writes a row with its comment. If the comment is too long, it gets a line of its own.</summary>
    private void WriteRow(TraceMessageDocument first, char[] row, string comment)
    {
        var kind = HasLabels ? "" : first.Kind.PadRight(KindWidth);
        var line = $"{Milliseconds(first.SentUs ?? first.ArrivedUs), TimeWidth - 2}  {kind}{new string(row)}";
        var fits = line.Length + 2 + comment.Length <= _columns;
        Line(fits ? $"{line}  {comment}".TrimEnd() : line);
        if (!fits)
            Line(comment.PadLeft(_columns));
    }

    private void WriteLaneNames()
    {
        var names = new StringBuilder(new string(' ', TimeWidth + (HasLabels ? 0 : KindWidth)));
        for (var lane = _hasClient ? TraceMessageDocument.Client : 0; lane < _trace.Replicas; lane++)
        {
            var name = $"{lane}";
            if (lane == TraceMessageDocument.Client)
                name = HasLabels ? "client" : "c";
            else if (lane == _trace.Primary)
                name += HasLabels ? " primary" : "*";
            names.Append(name.PadRight(_lane));
        }

        Line(names.ToString().TrimEnd());
    }

    private char[] Lanes()
    {
        var row = new string(' ', ColumnOf(_trace.Replicas - 1, _lane) + 1).ToCharArray();
        for (var lane = _hasClient ? TraceMessageDocument.Client : 0; lane < _trace.Replicas; lane++)
            row[ColumnOf(lane, _lane)] = '|';
        return row;
    }

    private int ColumnOf(int lane, int width) => (lane + (_hasClient ? 1 : 0)) * width;

    private void DrawArrow(char[] row, TraceMessageDocument message)
    {
        var (from, to) = (ColumnOf(message.From, _lane), ColumnOf(message.To, _lane));
        var (left, right) = (Math.Min(from, to) + 1, Math.Max(from, to) - 1);
        Array.Fill(row, message.Mark == TraceMessageDocument.Missing ? '.' : '-', left, right - left + 1);
        var label = message.Kind.AsSpan(0, HasLabels ? Math.Min(message.Kind.Length, right - left - 1) : 0);
        label.CopyTo(row.AsSpan(left + ((right - left + 1 - label.Length) / 2)));
        row[from < to ? right : left] = message.Mark switch
        {
            TraceMessageDocument.Missing => 'x',
            TraceMessageDocument.Lying => '!',
            TraceMessageDocument.Differing => '#',
            _ => from < to ? '>' : '<',
        };
    }

    private static char HeadOf(TraceMessageDocument message) =>
        message.Mark switch
        {
            TraceMessageDocument.Missing => 'x',
            TraceMessageDocument.Lying => '!',
            TraceMessageDocument.Differing => '#',
            TraceMessageDocument.Resent => 'r',
            TraceMessageDocument.Unseen => message.ArrivedUs is null ? '?' : '>',
            _ => '>',
        };

    private static string Comment(TraceMessageDocument message)
    {
        var parts = new List<string>(4);
        if (message is { SentUs: { } sent, ArrivedUs: { } arrived })
            parts.Add($"+{Milliseconds(arrived - sent)}");
        // Omit the mark "missing" if there is a note, which already says that the message is missing.
        if (message.Mark is { } mark && (mark != TraceMessageDocument.Missing || message.Note is null))
            parts.Add(mark);
        if (message.Note is { } note)
            parts.Add(note);
        if (message.ToldBy is { } tellers)
            parts.Add($"reported by {string.Join(" and ", tellers)}");
        return string.Join(", ", parts);
    }

    private void WritePhases()
    {
        if (_trace.Phases.Length > 0)
        {
            // The first replica may have skipped the trial, whose column comes first all the same.
            string[] names =
            [
                .. _trace
                    .Phases.Select(static phase => phase.Phase)
                    .Distinct(StringComparer.Ordinal)
                    .OrderBy(static name => name != SpanNames.Endorse),
            ];
            Line("");
            WritePhaseRow("ms", names, static name => name);
            foreach (var replica in _trace.Phases.GroupBy(static phase => phase.Replica))
                WritePhaseRow($"replica {replica.Key, 2}", names, name =>
                    DurationOf(replica.FirstOrDefault(phase => phase.Phase == name))
                );
        }

        if (_trace.Events.Length > 0)
            Line("");
    }

    private void WritePhaseRow(string head, string[] names, Func<string, string> cellOf)
    {
        var width = Math.Clamp((_columns - ReplicaWidth) / names.Length, DurationWidth, PhaseWidth);
        var cells = names.Select(name => cellOf(name).PadLeft(Math.Max(width, name.Length + 2)));
        Line(head.PadRight(ReplicaWidth) + string.Concat(cells));
    }

    private static string DurationOf(TracePhaseDocument? phase) =>
        phase is null ? ""
        : phase.EndedUs is { } ended ? Milliseconds(ended - phase.BeganUs)
        : "...";

    private static string Milliseconds(long? microseconds) =>
        microseconds is { } known ? (known / 1000.0).ToString("0.000", CultureInfo.InvariantCulture) : "never";

    private void Line(string line) => _lines.Add(line);
}
