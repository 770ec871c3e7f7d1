using System.Buffers;
using System.Collections.Concurrent;
using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using Microsoft.Extensions.Logging;

namespace OrleansPbft.Tests;

/// <summary>A random text for a secret, which a test then seeks wherever the secret must not be.</summary>
/// <remarks>
/// It is found in UTF-8, UTF-16 and hex, and in up to three layers of Base64 at any offset: a receipt has a token in
/// Base64, which has its call so, which has its bytes so.
/// </remarks>
internal sealed class Marker
{
    private const int Layers = 3;

    private readonly SearchValues<string> _forms;

    /// <param name="text">For a secret that cannot be random, such as a method's name. It needs 16 characters or more.</param>
    public Marker(string? text = null)
    {
        Text = text ?? RandomNumberGenerator.GetString("ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnpqrstuvwxyz", 24);
        string[] layer =
        [
            Text,
            Encoding.Latin1.GetString(Encoding.Unicode.GetBytes(Text)),
            Convert.ToHexString(Bytes),
            Convert.ToHexStringLower(Bytes),
        ];
        HashSet<string> forms = [.. layer];
        for (var i = 0; i < Layers; i++)
            forms.UnionWith(layer = [.. layer.SelectMany(InBase64).Distinct()]);
        _forms = SearchValues.Create([.. forms], StringComparison.Ordinal);
    }

    public string Text { get; }

    public byte[] Bytes => Encoding.ASCII.GetBytes(Text);

    /// <summary>Returns the beginning of the first occurrence; null if there is none.</summary>
    public string? FindIn(string text)
    {
        text = text.Replace(@"\u002B", "+", StringComparison.OrdinalIgnoreCase); // as System.Text.Json writes Base64
        return text.AsSpan().IndexOfAny(_forms) is >= 0 and var at ? text.Substring(at, Text.Length) : null;
    }

    /// <inheritdoc cref="FindIn(string)"/>
    public string? FindIn(ReadOnlySpan<byte> bytes) => FindIn(Encoding.Latin1.GetString(bytes));

    /// <summary>Lists the files below a folder that have the marker in their name or content. Stop their silo first.</summary>
    public List<string> FindInFolder(string folder)
    {
        var files = Directory.GetFiles(folder, "*", SearchOption.AllDirectories);
        Assert.NotEmpty(files);
        return [.. files.Where(file => (FindIn(file) ?? FindIn(File.ReadAllBytes(file))) is not null).Order()];
    }

    /// <summary>Leaves out the characters at both ends, which also depend on the neighbouring bytes.</summary>
    private static IEnumerable<string> InBase64(string form) =>
        from offset in Enumerable.Range(0, 3)
        let inner = form.Substring(offset, (form.Length - offset) / 3 * 3)
        let text = Convert.ToBase64String(Encoding.Latin1.GetBytes(inner))
        from alphabet in new[] { text, text.Replace('+', '-').Replace('/', '_') }
        select alphabet;
}

/// <summary>Collects all that a host in this process logs, and the spans of one trace, for a <see cref="Marker"/>.</summary>
internal sealed class Eavesdropper : ILoggerProvider, ILogger
{
    private readonly ConcurrentQueue<string> _logs = [];
    private readonly ConcurrentQueue<string> _spans = [];
    private readonly ActivityListener _listener;

    public Eavesdropper() =>
        _listener = RecordedSpans.Listen(span =>
            _spans.Enqueue(
                $"{span.DisplayName} {span.StatusDescription} {string.Join(' ', span.TagObjects.Concat(span.Events.SelectMany(static one => one.Tags)))}"
            )
        );

    public string Logs => string.Join('\n', _logs);

    public string Spans => string.Join('\n', _spans);

    /// <summary>Begins a trace whose spans are recorded, and makes it current.</summary>
    public static Activity BeginTrace()
    {
        var root = new Activity("marked").Start();
        root.ActivityTraceFlags = ActivityTraceFlags.Recorded;
        return root;
    }

    public void AddTo(ILoggingBuilder logging) => logging.SetMinimumLevel(LogLevel.Debug).AddProvider(this);

    public void Dispose() => _listener.Dispose();

    ILogger ILoggerProvider.CreateLogger(string categoryName) => this;

    IDisposable? ILogger.BeginScope<TState>(TState state)
    {
        _logs.Enqueue($"{state}");
        return null;
    }

    bool ILogger.IsEnabled(LogLevel logLevel) => true;

    void ILogger.Log<TState>(
        LogLevel logLevel,
        EventId eventId,
        TState state,
        Exception? exception,
        Func<TState, Exception?, string> formatter
    ) => _logs.Enqueue($"{formatter(state, exception)} {exception}");
}
