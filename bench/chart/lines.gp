# SPDX-License-Identifier: MIT
# What bench/run throughput-charts has measured, in two panels. It sets kind, title, out, ticks and series: five
# words for each, which are its file, its name, colour, dashes and width.
#
# To be read on white and on black: nothing behind it, and colours between the two.
grey = '#7d8590'
n = words(series) / 5
word_of(i, j) = word(series, 5 * (i - 1) + j)

set terminal svg size 860,400 dynamic enhanced font 'Helvetica,Arial,sans-serif,13' linewidth 1
set output out
set multiplot
set border 3 linecolor rgb grey
set tics nomirror textcolor rgb grey
set grid ytics linecolor rgb grey linewidth 0.3
set logscale y
set logscale x 2
list = ''
do for [t in ticks] { list = list.(list eq '' ? '' : ', ').t }
eval 'set xtics nomirror scale 0.5 ('.list.')'
unset mxtics
unset mytics
set xlabel 'clients' textcolor rgb grey offset 0,0.4
set xrange [word(ticks, 1) * 0.9:word(ticks, words(ticks)) * 1.1]
set bmargin at screen 0.27
set tmargin at screen 0.84
set label 1 title at screen 0.012,0.96 left textcolor rgb grey font ',16'
unset key
# The names, in rows of four.
do for [i = 1:n] {
	x = 0.075 + 0.235 * ((i - 1) % 4)
	y = 0.10 - 0.065 * ((i - 1) / 4)
	set arrow i from screen x,y to screen x + 0.04,y nohead linecolor rgb word_of(i, 3) \
		dashtype int(word_of(i, 4)) linewidth word_of(i, 5) + 0
	set label i + 1 word_of(i, 2) at screen x + 0.05,y left textcolor rgb grey
}

set lmargin at screen 0.075
set rmargin at screen 0.475
set title 'locks per second (more is better)' textcolor rgb grey offset 0,-0.3
set format y '%.0s%c'
plot for [i = 1:n] kind.'-'.word_of(i, 1) using 1:2 with linespoints pointtype 7 pointsize 0.35 \
	linecolor rgb word_of(i, 3) dashtype int(word_of(i, 4)) linewidth word_of(i, 5) + 0

unset label
unset arrow
set lmargin at screen 0.575
set rmargin at screen 0.975
set title '99th percentile, ms (less is better)' textcolor rgb grey offset 0,-0.3
set format y '%g'
plot for [i = 1:n] kind.'-'.word_of(i, 1) using 1:3 with linespoints pointtype 7 pointsize 0.35 \
	linecolor rgb word_of(i, 3) dashtype int(word_of(i, 4)) linewidth word_of(i, 5) + 0
unset multiplot
