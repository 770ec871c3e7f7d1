using System.Runtime.CompilerServices;
using OrleansPbft.GrainStore;
using OrleansPbft.Services;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// The limits keep a call within the stack of its thread. The build weaves the methods of this class.
/// </summary>
public sealed class StackTests : IDisposable
{
    private readonly TestProject _project = new();

    private static int Depth => CallBudget.Current!.Depth;

    public void Dispose() => _project.Dispose();

    [Fact]
    public void The_frames_of_an_exception_count_until_its_catch_block_ends()
    {
        List<int> depths = [];

        Metered.Count(() =>
        {
            var start = Depth;
            try
            {
                Fail(frames: 10);
            }
            catch (InvalidOperationException)
            {
                depths.Add(Depth - start);
                try
                {
                    Fail(frames: 5);
                }
                catch (InvalidOperationException)
                {
                    depths.Add(Depth - start);
                }

                depths.Add(Depth - start);
            }

            depths.Add(Depth - start);
        });

        Assert.Equal([10, 15, 10, 0], depths);
    }

    [Fact]
    public void Nested_handlers_count_as_levels_and_consecutive_handlers_do_not()
    {
        Assert.Equal((3, 1), Metered.Run(static () => (Nested() - Depth, Consecutive() - Depth)).Result);

        static int Nested()
        {
            using Resource first = new(),
                second = new(),
                third = new();
            return Depth;
        }

        static int Consecutive()
        {
            using (new Resource()) { }
            using (new Resource())
                return Depth;
        }
    }

    [Fact]
    public void Stopping_a_call_at_the_depth_limit_fits_into_the_reserve()
    {
        var (problem, bytes) = MeasureUntilStopped(static () => Descend(2 * GrainPrices.MaxDepth));

        Assert.Contains("methods deep", problem);
        Assert.InRange(bytes, GrainPrices.MaxDepth * 1024, GrainStack.ThreadBytes - GrainPrices.MaxStackBytes);

        static int Descend(int frames)
        {
            using var resource = new Resource();
            return frames == 0 ? 0 : Descend(frames - 1);
        }
    }

    [Fact]
    public void Large_frames_are_stopped_by_the_stack_that_they_take()
    {
        var (problem, bytes) = MeasureUntilStopped(static () => Descend(110));

        Assert.Contains("bytes of stack", problem);
        Assert.InRange(bytes, GrainPrices.MaxStackBytes, GrainPrices.MaxStackBytes + (1 << 20));

        static int Descend(int frames)
        {
            Block block = default;
            block[frames] = 1;
            return frames == 0 ? 0 : Descend(frames - 1) + block[frames / 2];
        }
    }

    /// <summary>
    /// Returns why the work was stopped, and the most stack that any exception on the way out had below it.
    /// </summary>
    private (string Problem, long StackBytes) MeasureUntilStopped(Func<int> work)
    {
        // The probe is not woven, because woven code throws again once its call is stopped.
        _project.Compile(
            "Grains",
            """
            using System.Runtime.CompilerServices;
            public static class Sample
            {
                public static object Probe() => (Func<int> work) =>
                {
                    long start = Position(), deepest = start;
                    try { return ($"It has returned {work()}.", 0L); }
                    catch (Exception problem) when ((deepest = Math.Min(deepest, Position())) != 0) { return (problem.Message, start - deepest); }
                };

                static long Position() { byte marker = 0; return Unsafe.ByteOffset(ref Unsafe.NullRef<byte>(), ref marker); }
            }
            """
        );
        var probe = (Func<Func<int>, (string, long)>)_project.Load("Probe")();
        return GrainStack.Run(() => probe(() => Metered.Run(work).Result));
    }

    private static int Fail(int frames) => frames == 1 ? throw new InvalidOperationException() : Fail(frames - 1);

    [InlineArray(64 << 10)]
    private struct Block
    {
        private byte _first;
    }

    private sealed class Resource : IDisposable
    {
        public void Dispose() { }
    }
}
