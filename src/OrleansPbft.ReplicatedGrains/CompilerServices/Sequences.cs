using System.ComponentModel;

namespace OrleansPbft.ReplicatedGrains.CompilerServices;

/// <summary>
/// Wraps the sequences that grain code passes to .NET, so that each enumerated element costs one step of the call's
/// budget. See <see cref="GrainMeter"/>.
/// </summary>
/// <remarks>
/// The wrapper also hides arrays and lists from LINQ. LINQ would sum them with vector instructions, and whether such a
/// sum overflows depends on the processor.
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
[Experimental("PBFT903")]
public static class Sequences
{
    /// <summary>Wraps a sequence so that each element costs one step.</summary>
    public static IEnumerable<T>? Walk<T>(IEnumerable<T>? source) => Count(source, bytes: 0);

    /// <summary>Wraps an untyped sequence so that each element costs one step, plus the memory for boxing.</summary>
    public static IEnumerable? Walk(IEnumerable? source) =>
        source is null || CallBudget.Current is null ? source : Count(source.Cast<object?>().Select(ChargeBox), 0);

    /// <summary>Meters a sequence unless it is a list, which .NET indexes without enumerating.</summary>
    public static IEnumerable<T>? WalkUnlessList<T>(IEnumerable<T>? source) =>
        source is IList<T> ? source : Walk(source);

    /// <summary>Meters a sequence unless it is a collection, whose own members .NET calls without enumerating.</summary>
    public static IEnumerable<T>? WalkUnlessCollection<T>(IEnumerable<T>? source) =>
        source is ICollection<T> ? source : Walk(source);

    /// <summary>Wraps a sequence so that each element costs one step and <paramref name="bytes"/> of memory.</summary>
    internal static IEnumerable<T>? Count<T>(IEnumerable<T>? source, long bytes) =>
        source is null || CallBudget.Current is null ? source : new CountedSequence<T>(source, bytes);

    private static object? ChargeBox(object? element)
    {
        if (element is ValueType)
            GrainMeter.Allocate(MemorySize.OfObject(element.GetType()));
        return element;
    }

    private sealed class CountedSequence<T>(IEnumerable<T> source, long bytes) : IEnumerable<T>
    {
        public IEnumerator<T> GetEnumerator() => new CountedEnumerator<T>(source, bytes);

        IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();
    }

    private sealed class CountedEnumerator<T>(IEnumerable<T> source, long bytes) : IEnumerator<T>
    {
        private IEnumerator<T>? _inner;

        public T Current { get; private set; } = default!;

        object? IEnumerator.Current => Current;

        public bool MoveNext()
        {
            if (CallBudget.Current is not { } budget)
                return Advance();
            budget.Charge(1);
            budget.RequireStack();
            try
            {
                return ++budget.QueryDepth <= GrainPrices.MaxQueryDepth
                    ? Advance()
                    : throw budget.Abort(
                        $"The call nested more than {GrainPrices.MaxQueryDepth} queries, so it was stopped."
                    );
            }
            finally
            {
                budget.QueryDepth--;
            }
        }

        public void Reset() => throw new NotSupportedException();

        public void Dispose() => _inner?.Dispose();

        private bool Advance()
        {
            _inner ??= source.GetEnumerator();
            if (!_inner.MoveNext())
                return false;
            GrainMeter.Allocate(bytes);
            Current = _inner.Current;
            return true;
        }
    }
}
