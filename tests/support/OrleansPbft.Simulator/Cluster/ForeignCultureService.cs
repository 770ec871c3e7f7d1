using System.Buffers;
using System.Globalization;
using OrleansPbft.Core;

namespace OrleansPbft.Simulator.Cluster;

/// <summary>
/// Runs a service under a culture that formats numbers differently on different replicas, to expose nondeterminism. It
/// also requests oversized result buffers, as JSON writers do.
/// </summary>
internal sealed class ForeignCultureService(IStateMachine service, int variant) : IStateMachine
{
    private static readonly CultureInfo[] Cultures = [CultureInfo.InvariantCulture, Make("−", ","), Make("~", "'")];

    private readonly CultureInfo _culture = Cultures[variant % Cultures.Length];

    public string Name => service.Name;

    public StateTable State => service.State;

    public void Apply(ReadOnlySpan<byte> operation, in OperationContext context, IBufferWriter<byte> result)
    {
        var before = CultureInfo.CurrentCulture;
        CultureInfo.CurrentCulture = _culture;
        try
        {
            service.Apply(operation, context, new OversizedBufferWriter(result));
        }
        finally
        {
            CultureInfo.CurrentCulture = before;
        }
    }

    public void Query(ReadOnlySpan<byte> operation, IBufferWriter<byte> result) =>
        service.Query(operation, new OversizedBufferWriter(result));

    public bool Restore(StateTable state) => service.Restore(state);

    private static CultureInfo Make(string negative, string separator)
    {
        var culture = (CultureInfo)CultureInfo.InvariantCulture.Clone();
        (culture.NumberFormat.NegativeSign, culture.NumberFormat.NumberDecimalSeparator) = (negative, separator);
        return culture;
    }

    /// <summary>
    /// Asks for three times the room that is needed, as <see cref="System.Text.Json.Utf8JsonWriter"/> does for strings.
    /// </summary>
    private sealed class OversizedBufferWriter(IBufferWriter<byte> result) : IBufferWriter<byte>
    {
        public void Advance(int count) => result.Advance(count);

        public Memory<byte> GetMemory(int sizeHint = 0) => result.GetMemory(3 * sizeHint);

        public Span<byte> GetSpan(int sizeHint = 0) => result.GetSpan(3 * sizeHint);
    }
}
