using OrleansPbft.GrainStore;

namespace OrleansPbft.Weaver.Tests;

/// <summary>The build weaves this test project too, so each method below counts its steps.</summary>
public sealed class CountedCodeTests
{
    [Fact]
    public void The_first_run_counts_as_many_steps_as_later_runs() =>
        Assert.Equal(StepsOf(static () => Once.Value), StepsOf(static () => Once.Value));

    [Fact]
    public void Each_method_call_and_each_loop_iteration_is_a_step()
    {
        var nothing = StepsOf(static () => 0);

        Assert.Equal(10, StepsOf(static () => Sum(10)) - StepsOf(static () => Sum(0)));
        // One step is for entering the method, and one for the first check of its loop condition.
        Assert.Equal(nothing + 2, StepsOf(static () => Sum(0)));
    }

    [Fact]
    public void A_caught_exception_restores_the_call_depth()
    {
        var count = Metered.Count(static () =>
        {
            for (var i = 0; i < 10 * GrainPrices.MaxDepth; i++)
                Catch(5);
        });

        Assert.Equal(0, count.Depth);
    }

    [Fact]
    public void Weaving_does_not_change_the_behaviour_of_code() =>
        Assert.Equal(
            "2 2 0 b finally",
            string.Join(
                ' ',
                Sum(3) - 1,
                Find([1, 2, 3], 2) + 1,
                Metered.Run(static () => Catch(3)).Result,
                Choose(7),
                Clean()
            )
        );

    private static int StepsOf(Func<int> work) => Metered.Run(work).Count.Steps;

    private static int Sum(int count)
    {
        var sum = 0;
        for (var i = 0; i < count; i++)
            sum += i;
        return sum;
    }

    private static int Catch(int depth)
    {
        try
        {
            return Fail(depth);
        }
        catch (InvalidOperationException failure) when (failure.Message.Length > 0)
        {
            return 0;
        }
    }

    private static int Fail(int depth) => depth == 0 ? throw new InvalidOperationException("x") : Fail(depth - 1);

    private static int Find(int[] all, int wanted)
    {
        var at = 0;
        do
        {
            if (all[at] == wanted)
                return at;
        } while (++at < all.Length);
        return -1;
    }

    private static string Choose(int number)
    {
        switch (number)
        {
            case 1:
                return "a";
            case 7:
                return "b";
            case 9:
                return "c";
            default:
                return "";
        }
    }

    private static string Clean()
    {
        var text = new System.Text.StringBuilder();
        try
        {
            text.Append("fin");
        }
        finally
        {
            text.Append("ally");
        }

        return text.ToString();
    }

    private static class Once
    {
        public static readonly int Value = Sum(100);
    }
}
